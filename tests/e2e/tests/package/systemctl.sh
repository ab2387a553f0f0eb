#!/bin/sh
# Takes the place of systemctl where systemd does not run: starts and stops the service as its unit
# says, as far as the package, certbot's hook, `cassmail setup` and the manual need it.
set -eu

unit=/etc/systemd/system/cassmail.service
[ -f "$unit" ] || unit=/usr/lib/systemd/system/cassmail.service
link=/etc/systemd/system/multi-user.target.wants/cassmail.service
number=/run/cassmail.pid

value() { sed -n "s/^$1=//p" "$unit"; }
is_active() { [ -f "$number" ] && kill -0 "$(cat "$number")" 2> /dev/null; }

start() {
    is_active && return
    # The file of a server that has failed would end the wait below too early.
    rm -f "$number"
    install -d -m 0750 -o cassmail -g cassmail /run/cassmail
    # Most tests count messages, and some take long enough to get a notice.
    # The others write into this file by how much the periods of notices are divided.
    if [ -e /run/wants-notices ]; then
        TEST_PERIOD_DIVISOR=$(cat /run/wants-notices)
        export TEST_PERIOD_DIVISOR
    else
        export CASSMAIL_NOTICES__TO='[]'
    fi
    # As the unit says: this user, and one privilege.
    setsid sh -c 'echo $$ > "$0"; exec "$@"' "$number" \
        setpriv --reuid "$(value User)" --regid "$(value Group)" --init-groups \
        --inh-caps +net_bind_service --ambient-caps +net_bind_service -- \
        $(value ExecStart) > /run/cassmail.log 2>&1 < /dev/null &
    while [ ! -s "$number" ]; do sleep 0.01; done
}

stop() {
    is_active || return 0
    kill "$(cat "$number")"
    while is_active; do sleep 0.01; done
    rm "$number"
}

verb=
name=
now=
for word in "$@"; do
    case $word in
        --now) now=yes ;;
        -*) ;;
        *) if [ -z "$verb" ]; then verb=$word; else name=$word; fi ;;
    esac
done
echo "$verb" >> /run/systemctl.log
case $name in
    *.timer)
        # A timer never elapses here.
        link=/etc/systemd/system/timers.target.wants/$name
        case $verb in
            enable) mkdir -p "${link%/*}"; ln -sf "/usr/lib/systemd/system/$name" "$link" ;;
            is-enabled) [ -L "$link" ] && echo enabled || { echo disabled; exit 1; } ;;
            is-active) [ -L "$link" ] || exit 3 ;;
        esac
        exit ;;
    cassmail-backup | cassmail-backup.service)
        [ "$verb" = start ] && is_active || exit 1
        unit=/usr/lib/systemd/system/cassmail-backup.service
        cd "$(value WorkingDirectory)"
        exec setpriv --reuid "$(value User)" --regid "$(value Group)" --init-groups -- \
            $(value ExecStart) >> /run/cassmail-backup.log 2>&1 ;;
esac
case $verb in
    daemon-reload) ;;
    enable) mkdir -p "${link%/*}"; ln -sf "$unit" "$link"; [ -z "$now" ] || start ;;
    is-enabled) [ -L "$link" ] && [ -f "$unit" ] && echo enabled ;;
    is-active) is_active ;;
    start) start ;;
    stop) stop ;;
    restart) stop; start ;;
    reload | try-reload-or-restart) is_active && kill -HUP "$(cat "$number")" ;;
    *) echo "systemctl $*: not known here" >&2; exit 1 ;;
esac
