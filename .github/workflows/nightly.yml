# Runs the gate, the slow checks and the README on kind, and searches for new faults.
name: nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions: {}

jobs:
  gate:
    uses: ./.github/workflows/ci.yml
    permissions:
      contents: read

  slow:
    uses: ./.github/workflows/slow.yml
    permissions:
      contents: read

  # The runner has kind, kubectl and Helm.
  readme:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-go@b7ad1dad31e06c5925ef5d2fc7ad053ef454303e # v7.0.0
        with:
          go-version: "1.26"
      - run: kind create cluster --wait 5m
      - run: hack/try-readme
      - name: Print the Pods, the warnings and the logs
        if: failure()
        run: |
          kubectl get pods --all-namespaces --label-columns=podlease.io/role
          kubectl get events --all-namespaces --field-selector=type=Warning
          kubectl logs --selector=podlease.io/injected --all-containers --prefix --tail=100 --ignore-errors

  search:
    strategy:
      fail-fast: false
      matrix:
        target: [fuzz, sim-long, admission-long, scripts-long, test-repeat, vulncheck]
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-go@b7ad1dad31e06c5925ef5d2fc7ad053ef454303e # v7.0.0
        with:
          go-version: "1.26"
          check-latest: true
      - if: matrix.target == 'test-repeat'
        run: sudo hack/packages redis-server:redis-server
      # The scripts run in user namespaces, which Ubuntu refuses by default.
      - if: matrix.target == 'scripts-long'
        run: |
          sudo hack/packages redis-server:redis-server /usr/sbin/sshd:openssh-server
          sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - run: make ${{ matrix.target }} FUZZFOR=10m SIMFOR=2h
      - name: Print the runs that failed
        if: failure() && matrix.target == 'test-repeat'
        run: find build/repeat -name '*.log' -exec tail --verbose --lines=2000 {} +
      - name: Print the inputs that failed
        if: failure()
        run: git add --all && git diff --cached
