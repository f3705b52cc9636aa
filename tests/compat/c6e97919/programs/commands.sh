#!/bin/sh
# A script against the command line of release 0.3.0: `hapax` on the PATH, HAPAX_CLUSTER a new cluster of one node named
# node-1, and node.toml that node's file. It fails if an exit status differs, and leaves each `--json` answer in NAME.json.
# WEAKER has the flags with which `policy set` takes policies that protect less.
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

printf '{"amount": 1234, "sent": 1}' >order
printf '{"sent": 2, "amount": 1234}' >retry
printf '{"amount": 9999}' >other
printf '{"receipt": 7}' >receipt
printf '\377\376' >bytes
op=payments.charge

expect 0 granted claim $op a --json-body order --fields amount=/amount --lease 10m --value 12.34EUR --label first \
    --trace 00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01 --nonce 000102030405060708090a0b0c0d0e0f
a=$(token granted)
expect 0 recovered claim $op a --json-body order --fields amount=/amount --nonce 000102030405060708090a0b0c0d0e0f
expect 11 in-flight claim $op a --json-body retry --fields amount=/amount --wait 10ms
expect 0 renewed renew $op a --token "$a" --seq 1 --mark --checkpoint receipt --lease 10m
expect 0 state-claimed get $op a --json-body order --fields amount=/amount
expect 0 completed complete $op a --token "$a" --result receipt --content-type application/json --status 201 \
    --header 'Location: /charges/7' --retention 1h
expect 0 already-completed complete $op a --token "$a" --result receipt --content-type application/json --status 201 \
    --header 'Location: /charges/7'
expect 16 conflict complete $op a --token "$a" --outcome rejected
expect 10 replayed-json claim $op a --json-body retry --fields amount=/amount
expect 13 mismatch claim $op a --json-body other --fields amount=/amount
expect 0 state-completed get $op a
expect 0 state-absent get $op none --stale
expect 0 forgotten forget $op a --reason erasure
expect 14 spent claim $op a --json-body order --fields amount=/amount
expect 0 reset forget $op a --token "$a" --reset --force --reason again
expect 18 too-old claim $op old --body order --first-sent 1000

expect 0 granted-hex claim $op --key-hex ff00 --body order --tenant acme/eu --nonce 100102030405060708090a0b0c0d0e0f
expect 0 released release $op --key-hex ff00 --token "$(token granted-hex)" --reason busy --tenant acme/eu
expect 17 ended claim $op --key-hex ff00 --body order --tenant acme/eu --nonce 100102030405060708090a0b0c0d0e0f
expect 0 granted-again claim $op --key-hex ff00 --body order --tenant acme/eu
expect 15 fenced renew $op --key-hex ff00 --token "$(token granted-hex)" --tenant acme/eu
expect 0 completed-bytes complete $op --key-hex ff00 --token "$(token granted-again)" --result bytes --tenant acme/eu
expect 10 replayed-bytes claim $op --key-hex ff00 --body order --tenant acme/eu
expect 0 list-tenant list --tenant acme --limit 10

expect 0 granted-b claim $op b --body order
b=$(token granted-b)
expect 1 not-in-doubt resolve $op b --token "$b" --release --reason early
expect 0 released-unknown release $op b --token "$b" --unknown
expect 12 in-doubt claim $op b --body order
expect 0 list-in-doubt list $op --state in_doubt
expect 0 resolved resolve $op b --token "$b" --complete success --result receipt --reason 'in the ledger'
expect 0 state-resolved get $op b --body order
expect 10 replayed-text claim $op b --body order
expect 0 granted-c claim $op c --fingerprint 0000000000000000000000000000000000000000000000000000000000000001
expect 0 completed-omitted complete $op c --token "$(token granted-c)" --outcome error --result receipt --omit-result
expect 10 replayed-omitted claim $op c --fingerprint 0000000000000000000000000000000000000000000000000000000000000001
expect 0 ignored complete $op c --token 0
expect 1 forget-absent forget $op none --reason none
expect 1 unavailable get $op a --cluster 127.0.0.1:1 --timeout 100ms
prints 2 '' claim
prints 2 '' claim $op a --lease soon

prints 0 first run jobs.nightly 1 --no-stdin --lease 1m --wait 1s --kill-after 1s -- sh -c 'echo first; echo >>runs'
prints 0 first run jobs.nightly 1 --no-stdin -- sh -c 'echo first; echo >>runs'
[ "$(wc -l <runs)" = 1 ] || { echo "the job ran twice"; exit 1; }
prints 13 '' run jobs.nightly 1 --no-stdin -- echo other
prints 0 1234 run jobs.nightly 2 --stdin -- cat <order
prints 1 '' run jobs.nightly 3 --no-stdin --retry-on-failure -- test -e second
touch second
prints 0 '' run jobs.nightly 3 --no-stdin --retry-on-failure -- test -e second
prints 126 '' run jobs.nightly 4 --no-stdin -- ./order
prints 127 '' run jobs.nightly 5 --no-stdin -- ./absent
expect 0 run-fresh run jobs.nightly 6 --no-stdin -- echo hi
expect 0 run-replayed run jobs.nightly 6 --no-stdin -- echo hi

expect 0 status status
expect 0 cluster-set cluster set --moves 3 --lost-after 20m --snapshot-rate 32 --paused false
expect 0 cluster-show cluster show
expect 0 node-list node list
expect 0 cluster-split cluster set --shards 4 --wait --timeout 1m
expect 0 shard-list shard list
printf '[policies.default]\nlease_ms = 20000\n[[policies.rules]]\ntenant = "trial"\nmode = "observe"\n' >policies.toml
expect 0 policy-set policy set policies.toml --replaces 0 $WEAKER
expect 0 policy-show policy show
expect 0 policy-diff policy diff policies.toml
prints 0 'lease_ms = 20000' policy show
expect 0 granted-trial claim $op a --body order --tenant trial
expect 0 shadow claim $op a --body order --tenant trial
expect 0 backup backup saved
expect 0 verify-data verify-data saved
prints 0 valid server --config node.toml --check-config
expect 0 cert-init cert init --config node.toml --out pki --days 30
expect 0 cert-client cert client payments --ca pki/ca --out payments
expect 0 cert-show cert show payments
prints 0 hapax_ token create admin --access pki/node-1/access.toml
prints 0 '' --version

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
