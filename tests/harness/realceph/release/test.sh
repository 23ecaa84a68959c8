#!/usr/bin/env bash
# test.sh RELEASE PROGRAM [ARG..]: a `go test -exec` wrapper. Runs a test binary with that Ceph release installed and a dedicated cluster.
set -euo pipefail
here=$(realpath "${BASH_SOURCE%/*}")
release=$1; shift
"$here/root.sh" make "$release"
# the inner shell expands the variables
exec "$here/root.sh" enter "$release" bash -euc '
  holdfast=$1; shift
  mkdir -p "${HOLDFAST_TEST_STATE:=/var/tmp/hf-test}"
  HOLDFAST_TEST_CLUSTER=$(mktemp -d "$HOLDFAST_TEST_STATE/t.xXXXXXX") # named as in tests/harness/scratch
  export HOLDFAST_TEST_CLUSTER
  trap "\"$holdfast\" --data-dir $HOLDFAST_TEST_CLUSTER down --force --wipe --yes" EXIT
  "$holdfast" --data-dir "$HOLDFAST_TEST_CLUSTER" up
  "$@"' - "$(realpath "$here/../../../../bin/holdfast")" "$@"
