name: checks
description: Runs .ci/run with every tool that it can use, and keeps its logs. A skipped phase fails.

inputs:
  group:
    description: A group of `.ci/run full`; without one, the checks of each change.
    default: ""

runs:
  using: composite
  steps:
    - run: rustup toolchain install
      shell: bash
    - uses: mamba-org/setup-micromamba@v2
    - uses: ./.github/actions/languages
    # As root, since power cuts mount disks, and the packages run as containers.
    - run: sudo --preserve-env env "PATH=$PATH" .ci/run ${GROUP:+full "$GROUP"}
      shell: bash
      env:
        GROUP: ${{ inputs.group }}
        NO_SKIPS: "1"
    - if: always()
      run: sudo chmod -R a+rX target/ci/logs
      shell: bash
    - if: always()
      uses: actions/upload-artifact@v4
      with:
        name: logs-${{ inputs.group || 'change' }}
        path: |
          target/ci/results.tsv
          target/ci/logs
          target/fuzz-findings
