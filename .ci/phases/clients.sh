# shellcheck shell=bash disable=SC2154
# What callers and operators use: SDKs, middleware, the HTTP API, metrics and the page.

# The SDKs of other languages and the examples of their pages, against real nodes.
phase_sdks() {
    need_languages
    need_from_pypi pydantic==2.14.4
    build_debug
    # Tests hold short leases, which a node's sync behind the writes of a build would outlast.
    sync
    "$venv/bin/python" src/sdk/check "$program"
}

# test_flows LANGUAGE TASK...: runs a task with databases, and adds its totals in the form that is counted.
test_flows() {
    need_languages
    need pg_ctlcluster postgresql
    need mariadb-install-db mariadb-server-core
    need /usr/include/sqlite3.h libsqlite3-dev
    build_debug
    [[ $1 == go || $1 == java ]] || "src/sdk/$1/tasks" "$HAPAX_SDK_WORK/$1" prepare || return
    HAPAX_PROGRAM=$program "src/sdk/$1/tasks" "$HAPAX_SDK_WORK/$1" "${@:2}" |
        sed -E 's/^([0-9]+) passed; 0 failed; ([0-9]+) skipped$/test result: ok. \1 passed; 0 failed; \2 ignored;/'
}

# Flows in each language: each database adapter against its server, and a crash at each place.
phase_flows() {
    local language status=0
    for language in python typescript go java; do
        PYTEST_ADDOPTS="-k 'not test_trial'" test_flows "$language" test-flows || status=1
    done
    return "$status"
}

# Payments through a real service, while it and the nodes are killed.
phase_trial() {
    test_flows python test-flows test_trial.py
}

# TypeScript's transactions through Prisma.
phase_prisma() {
    test_flows typescript test-prisma
}

# The Rust client's transactions through sqlx, and a flow that it takes over from Python.
phase_sqlx() {
    need pg_ctlcluster postgresql
    need mariadb-install-db mariadb-server-core
    need_from_pypi "$(grep '^SQLAlchemy==' src/sdk/python/tests/requirements.txt)"
    build_debug
    start_dev
    HAPAX_PROGRAM=$program HAPAX_CLUSTER=127.0.0.1:$((base + 1)) HAPAX_NODES=http://127.0.0.1:$((base + 31)) \
        PYTHON=$venv/bin/python PYTHONPATH=$PWD/src/sdk:$PWD/src/sdk/python python3 -m harness.servers postgresql,mariadb \
        cargo test -q --locked -p hapax-client --all-features --test databases
    stop_dev
    cargo test -q --locked -p hapax-client --all-features --doc guides::Rust
}

# Gateway, layer and every middleware against the one table of cases.
phase_middleware() {
    need_languages
    build_debug
    src/sdk/check-frameworks cases "$program"
}

# The faulty shop of each framework in a few cells of the matrix of failures.
phase_matrix_sample() {
    need_languages
    build_debug
    src/sdk/check-frameworks matrix-sample "$program"
}

# The same in all cells.
phase_matrix() {
    need_languages
    build_debug
    src/sdk/check-frameworks matrix "$program"
}

# Runs a task of Java's tests, and adds Maven's totals in the form that is counted.
test_spring() {
    need_languages
    need pg_ctlcluster postgresql
    build_debug
    HAPAX_PROGRAM=$program src/sdk/java/tasks "$HAPAX_SDK_WORK/java" "$1" |
        sed -E 's/.*Tests run: ([0-9]+), Failures: 0, Errors: 0, Skipped: 0$/test result: ok. \1 passed; 0 failed; 0 ignored;/'
}

# The starter and the servlet filter under Spring Boot 3, with Spring Security and PostgreSQL.
phase_starter() {
    test_spring test-starter
}

# The same under Spring Boot 3 and 4, and with Kafka and RabbitMQ.
phase_spring() {
    need_brokers
    test_spring test-slow
}

# Payments through both brokers, with kills, freezes and an outage: each is charged once.
phase_queues() {
    need_languages
    need /usr/lib/rabbitmq/bin rabbitmq-server
    build_debug
    src/sdk/check-frameworks queues "$program"
}

# Each consumer on each broker in each trouble: a message is done once, or is still there, or is parked once.
phase_consumers() {
    need_languages
    need_brokers
    build_debug
    [ -z "${CELLS:-}" ] || echo "shortened: CELLS=$CELLS"
    src/sdk/check-frameworks consumers "$program"
}

# Two of those pairs.
phase_consumers_sample() {
    need_languages
    need_brokers
    build_debug
    src/sdk/check-frameworks consumers-sample "$program"
}

# The example of each framework under kills; Stripe's clients; Jest and Vitest with the packed SDK.
phase_shops() {
    local status=0
    need_languages
    build_debug
    src/sdk/check-frameworks shops "$program" || status=1
    src/sdk/check-frameworks stripe "$program" || status=1
    HAPAX_PROGRAM=$program src/sdk/typescript/tasks "$HAPAX_SDK_WORK/typescript" test-slow || status=1
    return "$status"
}

# Customers of a shop behind the gateway, and of one with the layer, with kills: each order is charged once.
phase_gateway() {
    build_checks
    target/checks/gateway --orders "$(length GATEWAY_ORDERS)" --seed "$SEED"
    target/checks/gateway --layer --orders "$(length GATEWAY_ORDERS)" --seed "$SEED"
}

# The commands of the guide to migrating, against a PostgreSQL and a Redis; the dumps of psql, sqlite3 and MariaDB.
phase_migrating() {
    need_python
    need pg_ctlcluster postgresql
    need mariadb mariadb-client-core
    need mariadb-install-db mariadb-server-core
    need sqlite3
    need redis-server
    need jq
    need curl
    build_debug
    tests/migrating/check "$program"
}

# ruff and mypy, eslint and tsc, gofmt and go vet, javac -Xlint. Each script installs its tools in the directory that it is given.
phase_lint() {
    local language script status=0
    need_languages
    for language in typescript go java; do
        "src/sdk/$language/lint" "$HAPAX_SDK_WORK/$language" || status=1
    done
    for script in src/sdk/python/lint tests/compat/lint tests/page/lint tests/migrating/lint; do
        "$script" "$CI_DIR/lint" || status=1
    done
    return "$status"
}

# Requests drawn from the OpenAPI document, right and wrong ones: a real node must answer each as the document says.
phase_http_api() {
    need_from_pypi schemathesis==4.32.5
    build_debug
    start_dev
    # It leaves files where it runs.
    env --chdir "$TMPDIR" "$venv/bin/schemathesis" --config-file "$PWD/.ci/schemathesis.toml" run --seed "$SEED" \
        "http://127.0.0.1:$((base + 31))/openapi.json"
    stop_dev
}

phase_prometheus_rules() {
    need promtool prometheus
    cd deploy/prometheus || return
    promtool check config --syntax-only prometheus.yml
    promtool check rules rules.yml alerts.yml
    promtool test rules tests.yml
}

# What a running cluster serves under /metrics, by Prometheus's own rules.
phase_metrics() {
    need promtool prometheus
    need curl
    build_debug
    start_dev
    curl --silent --show-error --fail --noproxy '*' "http://127.0.0.1:$((base + 21))/metrics" | promtool check metrics
    stop_dev
}

# The dashboards that are checked in must be those that their sources build.
phase_dashboards() {
    need_node
    deploy/grafana/check "$CI_DIR"
}

# The manual as a site, without a broken link.
phase_site() {
    need_python
    need_node
    docs/site/build "$CI_DIR/docs"
}

# The page in a browser: light and dark, by keyboard, with hostile names, and checked by axe. Then the site's search and diagrams.
phase_page() {
    need_node
    need chromium
    build_debug
    tests/page/check "$program" "$CI_DIR"
    phase_site
    node "$(tests/page/install "$CI_DIR")/site.js" "$CI_DIR/docs/site"
}
