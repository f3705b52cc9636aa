# shellcheck shell=bash disable=SC2034
# Loads the phases, and has what they share. A phase runs under `set -e` with a private $TMPDIR, and first gets its tools and programs.
#
# A line of output that begins with `not checked: ` makes the phase `skipped`, and one with `shortened: ` makes it `shortened`.

source .ci/tools.sh

program=$PWD/target/debug/hapax-under-test
# What the README's command builds, and that with the tools of the long checks and the benchmarks.
quick_targets=(--workspace --exclude hapax-bench)
all_targets=(--workspace --features hapax-tests/long)

# The value of a variable in CI_LENGTHS.
length() {
    [[ $CI_LENGTHS =~ (^|[[:space:]])$1=([0-9]+) ]]
    local full=${BASH_REMATCH[2]}
    [ "${!1:-$full}" -ge "$full" ] || echo "shortened: $1=${!1}, of $full" >&2
    echo "${!1:-$full}"
}

# The programs as the tests have them. Without a test among the targets, the dependencies would get other features.
build_debug() {
    need cc gcc
    cargo build -q --locked "${quick_targets[@]}" --bins --test tidy
}

# The same with the benchmarks and the tools of the long checks.
build_tools() {
    need cc gcc
    cargo build -q --locked "${all_targets[@]}" --bins --test tidy
}

# The programs of the long checks: every check of the product on, and some speed.
build_checks() {
    need_node_tools
    cargo build -q --profile checks --locked -p hapax-tests -p hapax-bench --features hapax-tests/long --bins
}

# Starts a cluster on free ports above $base, and waits until it is ready; its process is $dev.
start_dev() {
    local deadline=$((SECONDS + 60))
    need python3
    base=$(PYTHONPATH=src/sdk python3 -c 'from harness.processes import free_ports; print(free_ports(40))')
    "$program" dev --dir "$TMPDIR/dev" --base-port "$base" >"$TMPDIR/dev.log" 2>&1 &
    dev=$!
    until grep -qs '^ready:' "$TMPDIR/dev.log"; do
        if [ "$SECONDS" -ge "$deadline" ] || ! kill -0 "$dev" 2>/dev/null; then
            cat "$TMPDIR/dev.log"
            return 1
        fi
        sleep 0.2
    done
}

stop_dev() {
    kill -INT "$dev"
    wait "$dev"
}

for file in .ci/phases/*.sh; do
    # shellcheck source=/dev/null
    source "$file"
done
