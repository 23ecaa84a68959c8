#!/usr/bin/env bash
# Generates the API's Go code with Debian's protoc, the protobuf plugin at go.mod's version, and a pinned gRPC plugin.
set -euo pipefail
cd "$(dirname "$0")"
bin=$(git rev-parse --show-toplevel)/.work/bin
mkdir -p "$bin"
go build -buildvcs=false -o "$bin/protoc-gen-go" google.golang.org/protobuf/cmd/protoc-gen-go
plugin=google.golang.org/grpc/cmd/protoc-gen-go-grpc@v1.6.2
cached=${XDG_CACHE_HOME:-$HOME/.cache}/holdfast/tools/$plugin # `go install` needs the network every time, so checkouts share the result
[ -x "$cached/protoc-gen-go-grpc" ] || GOBIN=$cached go install "$plugin"
PATH=$cached:$bin:$PATH protoc --go_out=. --go_opt=paths=source_relative --go-grpc_out=. --go-grpc_opt=paths=source_relative \
	coordinator.proto reports.proto roster.proto
