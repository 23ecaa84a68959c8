#!/usr/bin/env bash
# Fuzzes every parser of untrusted input in turn, for FUZZ_TIME each.
set -euo pipefail
cd "$(dirname "$0")/.."

grep -rHo --include='*_test.go' '^func Fuzz[A-Za-z]*' cmd csi pkg | while IFS=: read -r file line; do
  go test -run '^$' -fuzz "^${line#func }\$" -fuzztime "${FUZZ_TIME:-30s}" -fuzzminimizetime 1x -parallel 2 "./${file%/*}" </dev/null
done
