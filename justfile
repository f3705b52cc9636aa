# `just verify` checks and changes nothing; `just fix` rewrites what can be rewritten.

# The quick checks of the Rust code; read-only. `.ci/run` has the SDKs, and `.ci/run full` all else.
verify:
    cargo fmt --all --check
    cargo clippy --workspace --features hapax-tests/long --all-targets --locked -- -D warnings
    RUSTDOCFLAGS="-D warnings" cargo doc --workspace --no-deps
    cargo test --workspace --exclude hapax-bench

# Builds all packages of the last commit into a new directory, and publishes nothing; see docs/install.md.
dist directory="target/release-files" url="":
    deploy/packages/dist {{ quote(directory) }} {{ quote(url) }}

# Builds the manual as a site with search, in target/docs/site.
docs:
    docs/site/build target/docs

# Formats, and applies what clippy knows how to apply.
fix:
    cargo clippy --workspace --features hapax-tests/long --all-targets --fix --allow-dirty --allow-staged
    cargo fmt --all
