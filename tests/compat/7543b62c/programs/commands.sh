#!/bin/sh
# A script against what release 7543b62c added to the command line. It runs after commands.sh of 946a75a, in the same way.
set -eu

# expect STATUS NAME ARGUMENT...
expect() {
    wanted=$1 name=$2 status=0
    shift 2
    hapax --json "$@" >"$name.json" 2>errors || status=$?
    [ "$status" = "$wanted" ] || { echo "$name: status $status, not $wanted: hapax $*"; cat "$name.json" errors; exit 1; }
}

# prints STATUS TEXT ARGUMENT...: without --json, the standard output has TEXT.
prints() {
    wanted=$1 text=$2 status=0
    shift 2
    output=$(hapax "$@" 2>errors) || status=$?
    case $status:$output in
    "$wanted":*"$text"*) ;;
    *) echo "status $status, not $wanted with '$text': hapax $*"; echo "$output"; cat errors; exit 1 ;;
    esac
}

token() {
    sed -n 's/.*"token": *"\([0-9]*\)".*/\1/p' "$1.json" | head -n 1
}
printf '{"plan": "pro"}' >event
op=subscriptions.sync

expect 0 revision-granted claim $op e --json-body event --revision 7 --lease 10m
expect 11 revision-in-flight claim $op e --json-body event --revision 8
expect 0 revision-completed complete $op e --token "$(token revision-granted)"
expect 10 revision-replayed claim $op e --json-body event --revision 7
expect 19 revision-superseded claim $op e --json-body event --revision 6
expect 20 revision-conflict claim $op e --json-body event --revision 9 --expect 8
expect 13 revision-missing claim $op e --json-body event
expect 0 revision-next claim $op e --json-body event --revision 8 --expect 7 --lease 10m
expect 0 revision-unknown release $op e --token "$(token revision-next)" --unknown
expect 12 revision-in-doubt claim $op e --json-body event --revision 9
expect 0 revision-state get $op e
expect 0 revision-list list $op
prints 0 seven run $op f --no-stdin --revision 7 -- echo seven
prints 19 '' run $op f --no-stdin --revision 6 -- echo six
expect 18 too-old-key claim $op 0125e72e-7800-7000-8000-000000000000 --body event --first-sent-from key

printf 'id,status,body,response\n1,paid,{},"{""receipt"":7}"\n2,pending,{},\n3,paid,{},\n' >table.csv
set -- --operation imported --key 'order:{id}' --request body --result response --state status:paid=success,pending=in_doubt
expect 0 import-dry-run import table.csv "$@" --dry-run
expect 0 import import table.csv "$@" --remember 400d
expect 0 import-again import table.csv "$@"
printf 'id,status,body,response\n1,paid,[],other\n,paid,{},\n' >other.csv
expect 1 import-differs import other.csv "$@" --skip-bad-rows --rejects rejects.csv
printf '{}' >empty
expect 10 imported-replayed claim imported order:1 --json-body empty
expect 12 imported-in-doubt claim imported order:2 --json-body empty
expect 14 imported-spent claim imported order:3 --json-body empty
hapax export --tenant default >records.jsonl
echo "[$(paste -s -d , records.jsonl)]" >export.json
expect 0 import-export import records.jsonl --dry-run
prints 0 order:1 export --operation imported --state completed --since 1h --csv

expect 0 explain explain $op e
expect 0 top top --keys
expect 0 anomalies anomalies
expect 0 node-wait node wait
expect 0 backup-kept backup backups --keep 2
expect 0 cert-ensure cert ensure --id 0123456789abcdef0123456789abcdef --host localhost --out ensured --client payments
expect 0 cert-trust cert trust us --authority ensured/ca/ca.crt pki/node-1
prints 0 hapax completions bash
# Its verdict depends on the machine.
hapax --json doctor >doctor.json || [ $? = 1 ]
