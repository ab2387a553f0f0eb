# The commands with which optional_parts.rs breaks and mends the parts of a server.
drop=/var/spool/cassmail
authorities=/etc/ssl/certs/ca-certificates.crt

soon() {
    for try in $(seq 120); do "$@" && return; sleep 1; done
    cassmail status >&2
    return 1
}
says() { cassmail status | grep -E "$1"; }
lacks() { cassmail status > /run/status && ! grep -E "$1" /run/status; }
is_well() { lacks 'does not work|not fully checked'; }
renew() { cassmail certificate renew mail.clinic.example || true; }
restart() { systemctl restart cassmail; soon says 'running since'; }
send() { python3 /run/world.py "$1"; }
gets() { [ "$(send file)" = "$1" ]; }

# Starts a program under a name, in a process group of its own.
begin() {
    setsid sh -c 'echo $$ > /run/$0.group; exec "$@"' "$@" >> /run/parts.log 2>&1 < /dev/null &
    soon test -s "/run/$1.group"
}
signal() { kill "-$1" "-$(cat "/run/$2.group")"; }
end() { signal KILL "$1"; rm "/run/$1.group"; }
begin_clamd() { begin clamd clamd --foreground; }

# Nobody can take a port from a server that runs.
take_port() {
    systemctl stop cassmail
    begin port python3 -m http.server --directory /nonexistent "$1"
    soon curl --silent --output /dev/null "http://127.0.0.1:$1/"
    restart
}

prepare() {
    ip address add 198.18.0.1/16 dev lo
    begin dns python3 /run/world.py dns
    echo "Test.Virus:0:*:$(printf 'a test virus' | od -An -tx1 | tr -d ' \n')" \
        > /var/lib/clamav/test.ndb
    install -d -o clamav /run/clamav
    begin_clamd
    begin rspamd rspamd --no-fork --user _rspamd --group _rspamd
    soon curl --silent http://127.0.0.1:11333/ping
    soon test -S /run/clamav/clamd.ctl
    sed -i 's|^mode = "enforce"|rspamd = "http://127.0.0.1:11333"\nblock_lists = ["bl.example"]|' \
        /etc/cassmail/cassmail.toml
    printf '[admin]\nmetrics_listen = "0.0.0.0:9100"\n' >> /etc/cassmail/cassmail.toml
}
