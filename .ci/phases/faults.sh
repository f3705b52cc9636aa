# shellcheck shell=bash disable=SC2154
# Faults: simulated ones, those of real nodes, bad bytes and deliberate bugs.

# The simulator is a workspace of its own, whose features must not reach the product's build.
simulate() {
    need cc gcc
    (cd tests/sim && cargo run --release --locked -q -- "$@")
}

# With the profile and the directory of the tests, it shares what is equal.
phase_fixed_seeds() {
    export CARGO_TARGET_DIR=$PWD/target
    need cc gcc
    (cd tests/sim && cargo build --locked -q)
    target/debug/hapax-sim run --seeds 0..20
    target/debug/hapax-sim run --regions --seconds 40 --seeds 200..210
    target/debug/hapax-sim run --splits --seeds 0..6
    # An old copy of a directory meets the map of a later split.
    target/debug/hapax-sim run --splits --seeds 5000045..5000046
    target/debug/hapax-sim run --flows --splits --seconds 30 --seeds 0..4
    target/debug/hapax-sim run --flows --regions --seconds 30 --seeds 0..4
}

# The simulator's own tests, and the same trace from the same seed.
phase_simulator_tests() {
    simulate determinism --seeds "$SEED..$((SEED + 4))" --seconds 30
    simulate determinism --regions --seeds "$SEED..$((SEED + 2))" --seconds 15
    simulate determinism --flows --seeds "$SEED..$((SEED + 2))" --seconds 15
    cd tests/sim || return
    cargo fmt --check
    CARGO_TARGET_DIR=$CI_DIR/clippy cargo clippy -q --all-targets --locked -- -D warnings
    cargo test --release --locked -q
}

phase_new_seeds() {
    simulate run --seeds "$SEED..$((SEED + 100000))" --budget "$(length SIM_SECONDS)s"
}

phase_secure_seeds() {
    HAPAX_SIM_SECURE=1 simulate run --seeds "$SEED..$((SEED + 100000))" --budget "$(length SECURE_SIM_SECONDS)s"
}

phase_region_seeds() {
    simulate run --regions --seconds 40 --seeds "$SEED..$((SEED + 100000))" --budget "$(length REGION_SIM_SECONDS)s"
}

phase_split_seeds() {
    local seeds=$SEED..$((SEED + 100000)) budget
    budget=$(length SPLIT_SIM_SECONDS)s
    simulate run --splits --seeds "$seeds" --budget "$budget"
    simulate run --splits --regions --seconds 40 --seeds "$seeds" --budget "$budget"
}

phase_flow_seeds() {
    local seeds=$SEED..$((SEED + 100000)) budget
    budget=$(length FLOW_SIM_SECONDS)s
    simulate run --flows --splits --seeds "$seeds" --budget "$budget"
    simulate run --flows --splits --regions --seconds 40 --seeds "$seeds" --budget "$budget"
}

# Every kind of fault on a real cluster, judged by the history checker. A void run (status 3), in which nothing was wrong but a
# fault had no effect, proves nothing and is repeated once. A failed run leaves its history and logs in $kept.
chaos() {
    local kept=$CI_DIR/logs/$1 status
    build_checks
    for _ in 1 2; do
        status=0
        rm -rf "$kept"
        target/checks/chaos --seed "$SEED" --keep "$kept" "${@:2}" || status=$?
        [ "$status" = 0 ] || [ ! -e "$kept/faults" ] || cat "$kept/faults"
        [ "$status" = 3 ] || break
    done
    return "$status"
}

phase_chaos() {
    chaos chaos --minutes "$(length CHAOS_MINUTES)"
}

phase_secure_chaos() {
    chaos secure-chaos --minutes "$(length SECURE_CHAOS_MINUTES)" --secure
}

phase_split_chaos() {
    chaos split-chaos --minutes "$(length SPLIT_CHAOS_MINUTES)" --splits
}

# Power cuts of whole clusters over disks with a volatile cache; then of one store, at each flush of its windows' jobs.
phase_power_cuts() {
    local engine status=0
    build_checks
    for engine in fjall sled; do
        target/checks/power-cut --cuts "$(length POWER_CUTS)" --seed "$SEED" --engine "$engine" || status=$?
        [ "$status" != 77 ] || skip "this process may not mount"
        [ "$status" = 0 ]
    done
    target/checks/power-cut --steps 1 --seed "$SEED"
}

# One random bit of a stopped node's files is flipped, again and again: every result is there, or the node refuses to
# start and leaves its files alone.
phase_flipped_bits() {
    build_checks
    target/checks/flipped-bits --bits "$(length FLIPPED_BITS)" --seed "$SEED"
}

# Nodes that lead are killed: nothing may be lost. How soon shards come back is only printed: it depends on the machine.
phase_failover() {
    build_checks
    target/checks/failover --samples "$(length FAILOVERS)" --seed "$SEED" --no-target
}

# Wrong clocks, slow disks and processors, one-way links and a filled disk, with a judge of progress.
phase_bad_machines() {
    build_checks
    target/checks/bad-machines --seed "$SEED"
}

# From one node to seven and back to four, with kills, judged by the history checker. The bound on outages is the protocol's.
phase_growth() {
    build_checks
    target/checks/growth --seed "$SEED" --gap-ms 10000
}

# Shards split and nodes come, with kills; then without kills, and all nodes are replaced. The last release's programs stay connected.
phase_fleet() {
    need_release "$last_release"
    build_checks
    target/checks/fleet --released "$CI_DIR/releases/$last_release/hapax" --seed "$SEED"
    target/checks/fleet --released "$CI_DIR/releases/$last_release/hapax" --seed "$SEED" --replace
}

# Two regions and a witness cluster under a shop: handovers, kills and cut links. Pauses are only printed.
phase_region_drills() {
    build_checks
    target/checks/regions --window-bytes 16384
}

# The same with the standby on the last release.
phase_mixed_regions() {
    need_release "$last_release"
    build_checks
    target/checks/regions --window-bytes 16384 --us-program "$CI_DIR/releases/$last_release/hapax"
}

# Every fuzz target, two at a time; the command that replays a finding is printed.
phase_fuzz() {
    need c++ g++
    tests/fuzz/run "$(length FUZZ_SECONDS)"
}

# Runs seeds with regions, two at a time, until the judge rejects one.
first_broken_promise() {
    local first found
    for first in {100..138..2}; do
        found=$(cargo run -q -- run --regions --seconds 40 --seeds "$first..$((first + 2))") || true
        grep -m 1 '^FAILED seed .*: R[1-6]' <<<"$found" && return
    done
    return 1
}

# Each deliberate bug must be caught by its test, which must pass without it.
phase_deliberate_bugs() {
    build_tools
    target/debug/deliberate-bugs

    # These need the simulator, built from the same patched copy.
    local bug status=0
    export CARGO_TARGET_DIR=$PWD/target
    cd target/bugs/tests/sim || return
    cargo build -q
    for bug in region-sim-{no-wait,early-cursor,wiped-serves,grown-memory,false-conflict}; do
        DELIBERATE_BUG=$bug first_broken_promise || { echo "not caught: $bug"; status=1; }
    done
    return "$status"
}
