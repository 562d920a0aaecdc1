# Runs each step of a script in .ci on its own machine. The caller passes only if all steps do.
name: steps

on:
  workflow_call:
    inputs:
      script:
        description: .ci/run or .ci/slow
        type: string
        required: true

permissions: {}

env:
  SCRIPT: ${{ inputs.script }}

jobs:
  list:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    permissions:
      contents: read
    outputs:
      steps: ${{ steps.list.outputs.steps }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - id: list
        run: |
          steps=$("$SCRIPT" --list)
          echo "steps=$steps" >>"$GITHUB_OUTPUT"

  step:
    name: ${{ matrix.step }}
    needs: list
    strategy:
      fail-fast: false
      matrix:
        step: ${{ fromJSON(needs.list.outputs.steps) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 75
    permissions:
      contents: read
    env:
      STEP: ${{ matrix.step }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          fetch-depth: 0 # the tests of upgrades build the last release
      - uses: actions/setup-go@b7ad1dad31e06c5925ef5d2fc7ad053ef454303e # v7.0.0
        with:
          go-version: "1.26"
          cache-dependency-path: "**/go.sum"
      - name: Install micromamba, for the programs of conda-forge
        run: |
          "$CONDA/bin/conda" create --yes --quiet --prefix "$RUNNER_TEMP/mamba" \
            --override-channels --channel conda-forge micromamba
          sudo ln -s "$RUNNER_TEMP/mamba/bin/micromamba" /usr/local/bin
      # The step arm64 enters a user namespace, in which root has no rights on the runner's folders.
      - run: chmod o+x "$HOME"
      # The checks need root to install packages and to start servers.
      - run: sudo env "PATH=$PATH" "GOMODCACHE=$(go env GOMODCACHE)" "GOCACHE=$(go env GOCACHE)" "$SCRIPT" "$STEP"
