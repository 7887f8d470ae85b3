name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: debian:12
      # The tests create network namespaces and mounts, and need orphaned processes to be reaped.
      options: --privileged --init --shm-size=2g
    steps:
      # Without git, the checkout is an archive that has no history.
      - name: Install git
        run: |
          apt-get update
          apt-get install -y --no-install-recommends ca-certificates git
          # The workspace belongs to the runner's user, and the container runs as root.
          git config --system --add safe.directory '*'
      - uses: actions/checkout@v5
        with:
          # The upgrade test builds the latest release from the history.
          fetch-depth: 0
          persist-credentials: false
      # Debian's Go is too old for the Go library.
      - uses: actions/setup-go@v6
        with:
          go-version: '1.27'
          cache-dependency-path: client/go/go.sum
      - run: .ci/run
