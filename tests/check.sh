#!/usr/bin/env bash
# Fails if a file is not formatted, or if `make generate` changes a file.
set -euo pipefail
cd "$(dirname "$0")/.."

unformatted=$(gofmt -l cmd csi images pkg tests)
[ -z "$unformatted" ] || { echo "error: run gofmt -w on $unformatted" >&2; exit 1; }
changes() { { git status --porcelain; git diff; } 2>/dev/null || true; } # empty outside a git repository
before=$(changes)
make --no-print-directory generate
[ "$(changes)" = "$before" ] || { echo "error: make generate changes files: commit them" >&2; exit 1; }
