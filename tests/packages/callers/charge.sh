#!/usr/bin/env bash
# Charges an order once with the command line, and prints the receipt: `charge.sh PROGRAM ORDER`.
set -euo pipefail

status=0
answer=$("$1" claim payments.charge "$2") || status=$?
case $status in
0)
    echo charging
    token=$(awk '$1 == "token" { print $2 }' <<<"$answer")
    echo "receipt for $2" | "$1" complete payments.charge "$2" --token "$token" --result - >/dev/null
    echo "receipt for $2"
    ;;
10) tail -n 1 <<<"$answer" ;;
*) exit "$status" ;;
esac
