name: ci

on:
  push:
    branches: [main]
  pull_request:
  workflow_call: # by the nightly workflow and the release

permissions: {}

concurrency:
  group: ci-${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  gate:
    uses: ./.github/workflows/steps.yml
    with:
      script: .ci/run
    permissions:
      contents: read
