# shellcheck shell=bash
# The results of phases, one line each: phase, verdict, tree, commit, seed, seconds, remark.
#
# Contract: a phase is green only if its last result for exactly these files is `ok`.

results=$CI_DIR/results.tsv

# The hash of the files as they are now, with uncommitted and new ones.
tree_hash() {
    local -x GIT_INDEX_FILE=$CI_WORK/index.$BASHPID
    git read-tree HEAD && git add --all && git write-tree
}

# The commit of a tree; + marks uncommitted changes.
commit_of() {
    git rev-parse --short=8 HEAD | tr -d '\n'
    [ "$1" = "$(git rev-parse 'HEAD^{tree}')" ] || printf +
}

# Appends the fields of one result, in a single write: groups may run side by side.
note_result() {
    local IFS=$'\t'
    printf '%s\n' "$*" | tee -a "$CI_WORK/results" >>"$results"
}

# last_result PHASE TREE: the last one for that tree, or else the last of all.
last_result() {
    awk -F '\t' -v phase="$1" -v tree="$2" '$1 == phase && NF == 7 { last = $0; if ($3 == tree) own = $0 }
        END { print own ? own : last }' "$results"
}

# is_green PHASE [SEED]
is_green() {
    local now verdict tree seed
    now=$(tree_hash) || return 1
    IFS=$'\t' read -r _ verdict tree _ seed _ < <(last_result "$1" "$now")
    [ "$verdict" = ok ] && [ "$tree" = "$now" ] && [ "$seed" = "${2:-$seed}" ]
}

# failed_seed PHASE: the seed of its last failure, unless it has been `ok` since. Another seed would only hide it.
failed_seed() {
    awk -F '\t' -v phase="$1" '$1 == phase && NF == 7 { if ($2 == "FAILED") seed = $5; else if ($2 == "ok") seed = "" }
        END { print seed }' "$results"
}

# Prints a row for each `GROUP PHASE` of its input.
print_table() {
    local now group phase verdict tree commit seed seconds remark
    local row='%-10s %-19s %-10s %-10s %-6s %10s %7s  %s\n'
    now=$(tree_hash)
    # shellcheck disable=SC2059
    {
        printf "\n$row" group phase result commit tree seed seconds ''
        while read -r group phase _; do
            IFS=$'\t' read -r _ verdict tree commit seed seconds remark < <(last_result "$phase" "$now")
            if [ "$tree" = "$now" ]; then tree=this; else tree=${tree:+other}; fi
            printf "$row" "$group" "$phase" "${verdict:-not run}" "$commit" "$tree" "$seed" "$seconds" "$remark"
        done
    } | sed 's/ *$//'
}

# Why each failed test of a log failed, without the logs of its nodes and its backtrace.
print_reasons() {
    awk '/^---- .* stdout ----$/ { print; inside = 3; next }
        /^(failures|[Ss]tack backtrace):$/ { left = 0; if ($0 == "failures:") inside = 0 }
        inside && /^Error: |panicked at / { left = 8; inside-- }
        left > 0 { print substr($0, 1, 300); left-- }
        /^ *not ok |^(FAIL|ERROR): / { is_unexplained = 1 }
        is_unexplained && /^ +error: |^[A-Za-z_.]+(Error|Exception): / {
            if (/error: \|-?$/) getline
            sub(/^ +(error: )?/, ""); print "Error: " substr($0, 1, 300); is_unexplained = 0
        }' "$1"
}

# The first lines of these logs that name a failed test, in the words of any of our test runners.
print_failed_tests() {
    awk '/^test [^ ]+ \.\.\. FAILED|^FAILED [^(]|^(FAIL|ERROR): |^ *(--- FAIL: |not ok )|<<< (FAILURE|ERROR)!$/ {
        if (++count <= 5) print substr($0, 1, 900) }' /dev/null "$@"
}

# The tests of a log that ran for long and have no result, each after `; `.
unfinished_tests() {
    awk '/^test [^ ]+ has been running for over/ { open[$2] }
        /^test [^ ]+ \.\.\. / { delete open[$2] }
        END { for (name in open) printf "; %s", name }' "$1"
}

# `N passed, M failed, K skipped`, over these logs. A test that one phase ignores and another runs is not skipped.
print_count() {
    awk '/^test result:/ { for (i = 2; i <= NF; i++) count[$i] += $(i-1) }
        /^test [^ ]+ \.\.\. ignored/ { ignored[$2] }
        /^test [^ ]+ \.\.\. (ok|FAILED)/ { ran[$2] }
        END {
            for (name in ignored) if (name in ran) count["ignored;"]--
            printf "%d passed, %d failed, %d skipped\n", count["passed;"], count["failed;"], count["ignored;"]
        }' /dev/null "$@"
}
