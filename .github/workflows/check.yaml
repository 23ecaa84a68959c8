# The checks that need no root and no cluster. `make test` needs both, and does not run here.
name: check

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  lint-and-unit-tests:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: golang:1.26-bookworm # tests/deps.sh uses Debian package names, and go-ceph is compiled for Debian 12's Ceph
      options: --init # reaps orphans: tests wait for the processes that they killed to disappear
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - name: Install Debian's packages
        run: tests/deps.sh unit
      # As root, tests would try to mount file systems and attach loop devices, which a container may not do.
      - name: Create a user without privileges
        run: |
          useradd --create-home tester
          chown -R tester: .
      - name: make lint test-unit
        run: setpriv --reuid=tester --regid=tester --init-groups env HOME=/home/tester GOPATH=/home/tester/go make lint test-unit
