#!/usr/bin/env bash
# `make bench`: starts a cluster, runs the benchmarks, and stops the cluster.
set -euo pipefail
cd "$(dirname "$0")/.."

dir=${HOLDFAST_BENCH_DIR:-/var/tmp/hf-bench}
[ ! -e "$dir" ] || bin/holdfast down --data-dir "$dir" --force --wipe --yes
trap 'bin/holdfast down --data-dir "$dir" --force --wipe --yes' EXIT
bin/holdfast up --data-dir "$dir" --s3
go run ./tests/bench -data-dir "$dir" "$@"
[ $# -gt 0 ] || go run ./tests/bench/operator -data-dir "$dir" # last, because it changes the cluster
