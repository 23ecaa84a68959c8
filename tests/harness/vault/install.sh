#!/usr/bin/env bash
# Prints the path of HashiCorp Vault. With micromamba, it installs the pinned version into the cache. Otherwise it uses the one in PATH.
set -euo pipefail

version=2.0.1
dir=${XDG_CACHE_HOME:-$HOME/.cache}/holdfast/vault-$version

if ! "$dir/bin/vault" version > /dev/null 2>&1; then
  if ! command -v micromamba > /dev/null; then
    command -v vault || { echo "error: the tests need Vault: install micromamba, or put vault $version into PATH" >&2; exit 1; }
    exit
  fi
  rm -rf "$dir"
  micromamba create --quiet --yes --prefix "$dir" --channel conda-forge "vault=$version" >&2
fi
echo "$dir/bin/vault"
