# shellcheck shell=bash disable=SC2154
# Chooses, runs and judges the phases of `plan`.
#
# Contract: each phase has a process group and a temporary directory, which end with it. A failed phase does not hide the later
# ones. A phase is `ok` only if it succeeded, left nothing out, had its full length, and no file changed meanwhile.

export CI_DIR=$PWD/target/ci
source .ci/results.sh

# The variables that set the length of a phase, with the full lengths.
export CI_LENGTHS='SIM_SECONDS=900 SECURE_SIM_SECONDS=180 REGION_SIM_SECONDS=120 SPLIT_SIM_SECONDS=120
    FLOW_SIM_SECONDS=120 CHAOS_MINUTES=5 SECURE_CHAOS_MINUTES=3 SPLIT_CHAOS_MINUTES=3 UPGRADE_KILLS=60 FUZZ_SECONDS=60 POWER_CUTS=15
    FLIPPED_BITS=2000 FAILOVERS=30 GATEWAY_ORDERS=2500'
PHASE_TIMEOUT=${PHASE_TIMEOUT:-45m}
# A phase that runs beside others gets what time they leave.
BESIDE_TIMEOUT=${BESIDE_TIMEOUT:-90m}

print_help() {
    local line
    sed -n '2,/^set /s/^# \?//p' .ci/run
    printf '\nThe groups, and their phases:\n'
    for line in "${plan[@]}"; do
        xargs <<<"${line/ /: }" | tr -d '&'
    done
}

usage() {
    print_help >&2
    printf '\nerror: %s\n' "$1" >&2
    exit 2
}

# Prints `GROUP PHASE [&]` for the phases that these names choose, or for all, in the order of the plan.
choose() {
    local names=" $* " line group phase
    for line in "${plan[@]}"; do
        group=${line%% *}
        for phase in ${line#* }; do
            if [[ $# = 0 || $names == *" $group "* || $names == *" ${phase%&} "* ]]; then
                echo "$group ${phase/&/ \&}"
            fi
        done
    done
}

# Ends a process group; its members get some time to end what they started outside it.
end_group() {
    local deadline=$((SECONDS + 10))
    kill -TERM -- "-$1" 2>/dev/null || return 0
    while kill -0 -- "-$1" 2>/dev/null && [ "$SECONDS" -lt "$deadline" ]; do
        sleep 0.1
    done
    kill -KILL -- "-$1" 2>/dev/null || true
}

# run_phase PHASE [&]: runs it and notes its result. Without &, its output is shown as it comes.
run_phase() {
    local phase=$1 log=$CI_DIR/logs/$1.log begun=$SECONDS status=0 limit=$PHASE_TIMEOUT tree commit leader scratch
    [ -z "${2:-}" ] || limit=$BESIDE_TIMEOUT
    tree=$(tree_hash)
    commit=$(commit_of "$tree")
    # Servers that run as other users have their directories in it.
    scratch=$(mktemp -d "$CI_WORK/XXX")
    chmod 1777 "$scratch"
    : >"$log"

    # `timeout` leads a new process group. Signals that this shell ignores would be ignored by all that the tests start.
    TMPDIR=$scratch timeout --verbose --kill-after=10 "$limit" env --default-signal \
        bash -euo pipefail -c "source .ci/phases.sh; phase_${phase//-/_}" >>"$log" 2>&1 </dev/null &
    leader=$!
    echo "$leader" >"$CI_WORK/$phase.group"
    if [ -z "${2:-}" ]; then
        printf '\n== %s\n' "$phase"
        tail -n +1 -s 0.1 -f --pid "$leader" "$log" &
        wait $!
    fi
    wait "$leader" || status=$?
    end_group "$leader"
    rm -rf --one-file-system "$scratch" "$CI_WORK/$phase".{group,due} || true

    local verdict=ok remark
    remark=$(sed -nE 's/^(not checked|shortened): //p' "$log" | sort -u | tr '\t' ' ' | paste -sd ';')
    if [ "$status" != 0 ] && grep -q 'timeout: sending signal TERM' "$log"; then
        verdict=FAILED remark="no end within $limit$(unfinished_tests "$log")"
    elif [ "$status" != 0 ]; then
        verdict=FAILED remark="see ${log#"$PWD/"}"
    elif grep -q '^not checked: ' "$log"; then
        verdict=skipped
    elif [ -n "$remark" ]; then
        verdict=shortened
    elif [ "$tree" != "$(tree_hash)" ]; then
        verdict=stale remark='files changed while it ran'
    fi
    [ "$verdict" != FAILED ] || cp "$log" "${log%.log}.failed.log"
    note_result "$phase" "$verdict" "$tree" "$commit" "$SEED" "$((SECONDS - begun))" "$remark"
    printf '== %s: %s, %d s\n' "$phase" "$verdict" "$((SECONDS - begun))"
}

# Ends what still runs, and prints failures, the table and the count, whatever has happened.
finish() {
    local status=$? file phase verdict rest logs=() failed_logs=()
    trap '' INT TERM HUP
    set +e
    # First the shells that wait for a phase: one that is ended here has no result.
    jobs -p | xargs -r kill 2>/dev/null
    for file in "$CI_WORK"/*.group; do
        [ ! -e "$file" ] || end_group "$(<"$file")"
    done
    for file in "$CI_WORK"/*.due; do
        [ ! -e "$file" ] || [ "$status" != 0 ] || status=1
    done

    while IFS=$'\t' read -r phase verdict rest; do
        logs+=("$CI_DIR/logs/$phase.log")
        if [ "$verdict" = FAILED ]; then
            printf '\n== the end of %s\n' "$phase"
            tail -n 100 "${logs[-1]}"
            print_reasons "${logs[-1]}"
            failed_logs+=("${logs[-1]}")
            status=1
        elif [[ $verdict != ok && ${NO_SKIPS:-0} != 0 ]]; then
            printf '\n== %s must not be %s\n' "$phase" "$verdict"
            status=1
        elif [[ $verdict = skipped && ($rest = *'apt cannot'* || " ${optional[*]} " != *" $phase "*) ]]; then
            printf '\n== %s must not be skipped\n' "$phase"
            status=1
        fi
    done <"$CI_WORK/results"

    print_table <<<"$chosen"
    printf '\ntotal: %d s\n' "$SECONDS"
    [ "$status" = 0 ] || echo 'the run FAILED'
    # Again at the very end, which is all that some readers of a long output keep.
    print_failed_tests "${failed_logs[@]}"
    print_reasons <(cat /dev/null "${failed_logs[@]}") | grep -m 3 -A 2 -E '^Error: |panicked at '
    print_count "${logs[@]}"
    rm -rf --one-file-system "$CI_WORK"
    exit "$status"
}

main() {
    local name again=${AGAIN:-0} given_seed=${SEED:-}
    if [[ " $* " =~ \ (-h|--help)\  ]]; then
        print_help
        return
    fi

    case $#:${1:-} in
    0:)
        chosen=$(choose change) again=1
        export SEED=${SEED:-0}
        ;;
    1:table | *:full)
        for name in "${@:2}"; do
            [ -n "$(choose "$name")" ] || usage "there is no group or phase '$name'"
        done
        chosen=$(choose "${@:2}")
        export SEED=${SEED:-$(od -An -N4 -tu4 /dev/urandom | tr -d ' ')}
        ;;
    *) usage "names of groups and phases go after 'full'" ;;
    esac
    [[ $SEED =~ ^(0|[1-9][0-9]{0,17})$ ]] || usage 'SEED is not a whole number'
    for name in $CI_LENGTHS; do
        name=${name%=*}
        [[ ${!name:-1} =~ ^[1-9][0-9]{0,8}$ ]] || usage "$name is not a positive whole number"
        [ -z "${!name:-}" ] || again=1
    done

    # A node refuses a directory in memory, which /tmp often is.
    CI_WORK=$(mktemp -d -p "${TMPDIR:-/var/tmp}" ci.XXXX)
    export CI_WORK
    chmod 711 "$CI_WORK"
    mkdir -p "$CI_DIR/logs"
    touch "$results" "$CI_WORK/results"
    if [ "${1:-}" = table ]; then
        print_table <<<"$chosen"
        rm -r "$CI_WORK"
        return
    fi
    trap finish EXIT
    trap 'exit 130' INT TERM HUP
    [ $# = 0 ] || printf 'seed %s: repeat this run with SEED=%s AGAIN=1 .ci/run %s\n' "$SEED" "$SEED" "$*"

    local group phase ampersand seed last_group=
    while read -r _ phase _; do
        if [ "$again" != 0 ] || ! is_green "$phase" "$given_seed"; then
            touch "$CI_WORK/$phase.due"
        fi
    done <<<"$chosen"

    while read -r group phase ampersand; do
        [ "$group" = "$last_group" ] || wait
        last_group=$group
        seed=$given_seed
        [[ -n $seed || $# = 0 ]] || seed=$(failed_seed "$phase")
        [ "${seed:=$SEED}" = "$SEED" ] || printf '== %s: has failed with seed %s, and gets it again\n' "$phase" "$seed"

        if [ ! -e "$CI_WORK/$phase.due" ]; then
            printf '== %s: green for this tree\n' "$phase"
        elif [ -n "$ampersand" ]; then
            SEED=$seed run_phase "$phase" "$ampersand" &
        else
            SEED=$seed run_phase "$phase"
        fi
    done <<<"$chosen"
    wait
}
