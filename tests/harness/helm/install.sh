#!/usr/bin/env bash
# Installs Helm into the user's cache, unless it is there, and prints its path. Without micromamba, Go builds it, which takes minutes.
set -euo pipefail

version=4.3.3
if command -v micromamba > /dev/null; then version=4.2.0; fi # the newest on conda-forge
dir=${XDG_CACHE_HOME:-$HOME/.cache}/holdfast/helm-$version

mkdir -p "${dir%/*}"
exec 9> "$dir.lock"
flock 9 # tests run in parallel
if ! "$dir/bin/helm" version > /dev/null 2>&1; then
  echo "installing Helm $version" >&2
  rm -rf "$dir"
  if ! { command -v micromamba && micromamba create --quiet --yes --prefix "$dir" --channel conda-forge "kubernetes-helm=$version"; } >&2; then
    GOFLAGS='' GOBIN=$dir/bin go install -ldflags "-X helm.sh/helm/v4/internal/version.version=v$version" "helm.sh/helm/v4/cmd/helm@v$version"
  fi
fi
echo "$dir/bin/helm"
