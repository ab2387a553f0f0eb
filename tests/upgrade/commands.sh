# A script as operators wrote it for c6aedb4, with the inputs that later versions once refused. It
# has to succeed on the store of each released version, so lines are added here and never changed.
# Its arguments are the program and its configuration.
set -eux
program=$1 configuration=$2
cassmail() { "$program" --config "$configuration" "$@"; }
# Succeeds if the command does, and prints a line with this text.
prints() { text=$1; shift; "$@" > printed; grep -F -- "$text" printed; }
fails_with() { code=$1; shift; ended=0; "$@" || ended=$?; [ "$ended" = "$code" ]; }
tab=$(printf '\t')

cassmail config check
cassmail store check
prints embedded cassmail store status

cassmail domain add second.example
cassmail domain set second.example --keep-days 90 --keep-size 2GiB
cassmail domain quota set second.example --size 500MiB --messages none
prints 524288000 cassmail domain quota show second.example --json

# Short passwords.
echo k7Rq2w | cassmail account add ann@second.example --password-stdin
echo x | cassmail account passwd ann@second.example --password-stdin
echo 'cem@second.example,k7Rq2w' > short.csv
cassmail account import short.csv
prints cem@second.example cassmail account list --domain second.example
echo k7Rq2w | fails_with 1 cassmail account add ann@second.example --password-stdin

# A password with a comma.
echo 'ben@second.example,red,green and blue' | cassmail account import -
prints ben@second.example cassmail account list --domain second.example

cassmail domain add second.example --postmaster ann@second.example
cassmail account set ann@second.example --keep-messages 1000
cassmail account quota set ann@second.example --messages 10
cassmail account disable cem@second.example
cassmail account enable cem@second.example
cassmail alias add office@second.example ann@second.example cem@second.example
prints office@second.example cassmail alias list --domain second.example
cassmail alias remove office@second.example
cassmail account remove cem@second.example

# Secrets are alone on standard output.
secret=$(cassmail account app-password add ann@second.example phone --for pop3)
[ "$(echo "$secret" | wc -w)" = 1 ]
cassmail account app-password remove ann@second.example phone
secret=$(cassmail token add script --scope accounts:read --days 1)
[ "$(echo "$secret" | wc -w)" = 1 ]

# A token with all scopes is as strong as the administrators.
prints "root${tab}everything${tab}all scopes" cassmail admin list
prints "monitoring${tab}everything${tab}all scopes" cassmail token list
echo 'correct horse battery' | cassmail admin add frank --domain one.example --password-stdin
[ -z "$(cassmail admin set frank --domain second.example --scope accounts:read)" ]
prints "frank${tab}second.example${tab}accounts:read" cassmail admin list
cassmail admin remove frank
prints second.example cassmail audit --since 2026-01-01 --resource second.example

id=$(cassmail mailbox list ann@one.example --limit 1 | cut -f 1)
prints Return-Path: cassmail mailbox raw ann@one.example "$id"
cassmail mailbox delete ann@one.example "$id"
fails_with 1 cassmail mailbox raw ann@one.example "$id"
cassmail retention --all
cassmail store recount
cassmail store backup copy
"$program" store check --data copy
