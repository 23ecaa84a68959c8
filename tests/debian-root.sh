#!/usr/bin/env bash
# debian-root.sh SUITE DIR [OPTION..]: installs a Debian system in the new directory DIR. The options are those of mmdebstrap.
# It uses this machine's mirrors and apt's download settings, such as a proxy or the tolerance for an expired package index.
set -euo pipefail
[ $# -ge 2 ] || { sed -n '2,3p' "$0" | cut -c3-; exit 2; }
suite=$1 dir=$2
shift 2
host=$(. /etc/os-release; echo "$VERSION_CODENAME")
settings=$(mktemp) # a file, because the settings may contain a proxy's password
trap 'rm -f "$settings"' EXIT
{
  echo 'Acquire::Retries "5";'
  apt-config dump | grep -E -f "$(dirname "$0")/../images/build/apt-settings.pattern" || [ $? = 1 ] # 1: no such setting
} > "$settings"
apt-get indextargets --format '$(RELEASE) $(COMPONENT) $(REPO_URI)' 'Created-By: Packages' 'Origin: Debian' |
  awk -v host="$host" -v suite="$suite" '$2 == "main" && $1 ~ "^" host "(-updates|-security)?$" {
    sub(host, suite, $1); print "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg]", $3, $1, "main"}' |
  mmdebstrap --quiet --aptopt="$settings" "$@" "$suite" "$dir" -
rm -f "$dir/etc/apt/apt.conf.d/99mmdebstrap" # mmdebstrap's copy of the settings
