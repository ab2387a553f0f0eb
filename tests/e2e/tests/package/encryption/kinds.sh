# Stores one message of each kind. Its subject and its last line are $prefix, a hyphen and the kind.
# as_ann is curl with Ann's login. The trash is on, and no mail can leave.
compose() {
    printf 'From: ann@clinic.example\nSubject: %s\n\n' "$prefix-$1"
    head -c "$2" /dev/urandom | base64
    echo "$prefix-$1"
}
send() {
    compose "$1" "$2" > /run/message
    shift 2
    as_ann smtps://mail.clinic.example --mail-from ann@clinic.example --crlf \
        --upload-file /run/message $(printf -- '--mail-rcpt %s ' "$@")
}

send restored 1000 ann@clinic.example
last=$(cassmail mailbox list ann@clinic.example | wc -l)
as_ann pop3s://mail.clinic.example --request "DELE $last" --head
cassmail trash restore ann@clinic.example --since 1h

send small 1000 ann@clinic.example
send large 600000 ann@clinic.example
send shared 100000 ann@clinic.example bob@clinic.example

send queued 1000 carl@far.example
send bounced 1000 carl@gone.example
cassmail queue cancel --to gone.example --yes

{ echo 'From ann Sat Jan  2 10:00:00 2027'; compose imported 1000; } > /run/mbox
cassmail mailbox import bob@clinic.example --mbox /run/mbox
