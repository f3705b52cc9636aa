# shellcheck shell=bash
# Provides the tools of a phase: Debian's in the system, all others below target/ci.
#
# Contract: a `need` returns only if its tool is there. Otherwise it ends the phase as skipped; `(need ...)` lets the rest run.

# Installed frameworks and builds of the SDKs, shared by all phases.
export HAPAX_SDK_WORK=${HAPAX_SDK_WORK:-$CI_DIR/sdk}
venv=$CI_DIR/venv

skip() {
    echo "not checked: $1"
    exit 0
}

# Phases run side by side, but install in turn.
in_turn() {
    flock --close "$CI_DIR/install.lock" "$@"
}

is_there() {
    command -v "$1" >/dev/null || [[ $1 == /* && -e $1 ]]
}

# need PROGRAM|FILE [PACKAGE]: from Debian. A registry that does not answer is asked again.
need() {
    local backoff apt=(env DEBIAN_FRONTEND=noninteractive apt-get -qq -o DPkg::Lock::Timeout=300)
    [ "$(id -u)" = 0 ] || apt=(sudo -n "${apt[@]}")
    for backoff in 0 5 5; do
        is_there "$1" && return 0
        sleep "$backoff"
        in_turn "${apt[@]}" update || true
        in_turn "${apt[@]}" install -y --no-install-recommends "${2:-$1}" >/dev/null || true
    done
    is_there "$1" || skip "apt cannot install $1"
}

# from_conda PROGRAM PACKAGE...: puts conda-forge's build on the path, or fails.
from_conda() {
    local prefix=$CI_DIR/conda/$1
    if [ ! -e "$prefix/whole" ]; then
        rm -rf "$prefix"
        is_there micromamba && in_turn micromamba create -q -y -p "$prefix" -c conda-forge "${@:2}" >/dev/null || return 1
        touch "$prefix/whole"
    fi
    PATH=$prefix/bin:$PATH
}

need_from_conda() {
    is_there "$1" || from_conda "$@" || skip "$1 is missing, and micromamba did not install it"
}

# need_from_pypi REQUIREMENT: into $venv.
need_from_pypi() {
    need_python
    [ -x "$venv/bin/pip" ] || in_turn python3 -m venv "$venv"
    in_turn "$venv/bin/pip" install -q --disable-pip-version-check "$1" || skip "$1 cannot be installed"
}

# need_version PROGRAM ARGUMENT MINIMUM: a language of which Debian has no such release. The machine must bring it.
need_version() {
    [[ $("$1" "$2" 2>/dev/null) =~ [0-9]+(\.[0-9]+)* ]] || skip "$1 is missing"
    printf '%s\n' "$3" "${BASH_REMATCH[0]}" | sort --check=quiet --version-sort || skip "$1 $3 or later is missing"
}

need_python() {
    need_version python3 --version 3.15
}

need_node() {
    need_version node --version 26
}

# What the four languages of the SDKs need.
need_languages() {
    need_python
    need_node
    need_version go version 1.27
    need_version javac --version 25
    need_version mvn --version 3.10
    need xz xz-utils
    need redis-server
    mkdir -p "$HAPAX_SDK_WORK"/{python,typescript,go,java}
}

# RabbitMQ 3 and 4. The second stays off the path, where its Erlang would run the first.
need_brokers() {
    need /usr/lib/rabbitmq/bin rabbitmq-server
    (from_conda rabbitmq-4 rabbitmq-server=4.2.5) || skip "RabbitMQ 4 is missing, and micromamba did not install it"
    export RABBITMQ_4=$CI_DIR/conda/rabbitmq-4
}

# What the tests of real nodes need.
need_node_tools() {
    need cc gcc
    need curl
    need openssl
    need ip iproute2
    need nft nftables
    need python3
    (need systemd-sysusers systemd-standalone-sysusers)
}

# need_release COMMIT: its sources, and its program `hapax`, in $CI_DIR/releases/COMMIT.
need_release() {
    local sources=$CI_DIR/releases/$1
    [ ! -x "$sources/hapax" ] || return 0
    git cat-file -e "$1^{commit}" || skip "the history lacks $1: run git fetch --unshallow"
    need cc gcc

    mkdir -p "$sources"
    git archive "$1" | tar -x --touch -C "$sources"
    # The program appears last, and whole.
    (cd "$sources" && flock ../lock sh -c 'cargo build -q --locked --profile quick --target-dir ../build &&
        cp ../build/quick/hapax hapax.part && mv hapax.part hapax')
}
