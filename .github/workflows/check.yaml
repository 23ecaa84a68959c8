# `make test` for every change, and `make test-system` every night.
name: check

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *"

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    env:
      TARGET: ${{ github.event_name == 'schedule' && 'test-system' || 'test' }}
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
          fetch-depth: 0 # the tests compare with the released commits
      - name: Free disk space
        run: sudo rm -rf /usr/local/lib/android /usr/local/.ghcup /usr/share/dotnet /opt/hostedtoolcache
      - name: Install Vault, which Debian lacks
        if: env.TARGET == 'test-system'
        run: |
          "$CONDA/bin/conda" create --quiet --yes --prefix "$RUNNER_TEMP/vault" --override-channels --channel conda-forge \
            "vault=$(sed -n 's/^version=//p' tests/harness/vault/install.sh)"
      # tests/deps.sh installs Debian's packages, so the tests run in a container. They mount file systems and create loop devices, which
      # needs privileges and the host's /dev. /var/tmp is a volume, because the test nodes cannot put an overlay on another overlay.
      - name: make ${{ env.TARGET }}
        run: |
          sudo chown -R root: .
          docker run --rm --init --privileged --cgroupns=host --env CI=true --volume /dev:/dev --volume /var/tmp \
            --volume "$RUNNER_TEMP/vault/bin:/usr/local/sbin:ro" --volume "$PWD:/src" --workdir /src golang:1.27-bookworm make "$TARGET"

  unit-tests-without-root:
    if: github.event_name != 'schedule'
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: golang:1.27-bookworm
      options: --init # reaps orphans: tests wait for the processes that they killed to disappear
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - name: Install Debian's packages
        run: tests/deps.sh unit
      - name: Create a user without privileges
        run: |
          useradd --create-home tester
          chown -R tester: .
      - name: make test-unit
        run: setpriv --reuid=tester --regid=tester --init-groups env HOME=/home/tester GOPATH=/home/tester/go make test-unit
