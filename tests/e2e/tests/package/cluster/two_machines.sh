# Machine N is Cassandra node N and a server at 127.0.0.1N. Both have one name.
printf '127.0.0.11 mail.clinic.example\n127.0.0.12 mail.clinic.example\n' >> /etc/hosts
echo 'multi on' > /etc/host.conf
echo 25 > /proc/sys/net/ipv4/ip_unprivileged_port_start
mkdir /run/laptop
cd /usr/local/bin

cat > cqlsh << 'END'
#!/bin/sh
for statements; do :; done
echo "$statements" | lab cql 1 --file /dev/stdin
END

cat > machine << 'END'
#!/bin/bash
set -eu

start() {
    local address=127.0.0.1$1 prefix= folder=/etc/cassmail
    [ "$1" = 1 ] || prefix=on-second-server folder=/run/second/etc

    sed -i '/^\[admin\]/,$ d; /^..listener/,$ d' $folder/cassmail.toml
    printf '[admin]\nmetrics_listen = "%s:2080"\n' "$address" >> $folder/cassmail.toml
    for listener in mx:25 imaps:993; do
        printf '[[listener]]\nname = "%s"\nrole = "%s"\naddresses = ["%s"]\n' \
            "${listener%:*}" "${listener%:*}" "$address:${listener#*:}" >> $folder/cassmail.toml
    done
    cat $folder/fullchain.pem >> /run/laptop/certificates

    setsid $prefix setpriv --reuid cassmail --regid cassmail --init-groups \
        cassmail --config /etc/cassmail/cassmail.toml serve >> /run/cassmail.log 2>&1 < /dev/null &
    echo $! > "/run/machine-$1"
    sleep 1
}

readiness() { curl --silent "127.0.0.1$1:2080/readyz"; }

case $1 in
start) start "$2" ;;
kill) kill -9 "$(cat "/run/machine-$2")"; lab kill "$2" ;;
status) echo "$(readiness 1) $(readiness 2)." ;;
esac
END

cat > /run/laptop/.mbsyncrc << 'END'
IMAPStore server
Host mail.clinic.example
User ann@clinic.example
Pass "three blue trams"
SSLType IMAPS
CertificateFile ~/certificates

MaildirStore laptop
Path ~/mail/
Inbox ~/mail/INBOX
SubFolders Verbatim

Channel mail
Far :server:
Near :laptop:
Patterns *
Create Both
Expunge Both
END

cat > laptop << 'END'
#!/bin/bash
set -eu
export HOME=/run/laptop
mkdir -p ~/mail
cd ~/mail

message() { printf 'From: ann@clinic.example\nSubject: %s\n\nHello.\n' "$1"; }

# Prints folder, subject and flags of each message.
list() {
    grep -rl '^Subject: ' . | while read -r file; do
        echo "$(echo "$file" | cut -d / -f 2):$(sed -n 's/^Subject: //p' "$file"):${file##*,}"
    done | sort | paste -s -d ' '
}

case $1 in
sync) mbsync --all --quiet ;;
list) list ;;
send) message "$2" | curl --silent --show-error --crlf --mail-from ann@clinic.example \
    --mail-rcpt ann@clinic.example --upload-file - smtp://mail.clinic.example/laptop ;;
save) message "$2" > "Sent/cur/1600000000.$2.laptop:2,S" ;;
read)
    file=$(grep -rlx "Subject: $2" INBOX)
    mv "$file" "INBOX/cur/${file##*/}S"
    ;;
esac
END
chmod 755 cqlsh machine laptop
