#!/usr/bin/env bash
# Measures what an idle cluster writes, and extrapolates it to a day.
#   idle.sh [SECONDS [FLAGS OF UP]]    the default is 600 seconds, which includes several trims of the monitor's store
set -euo pipefail
cd "$(dirname "$0")/.."
seconds=${1:-600}
[ $# = 0 ] || shift
dir=$(mktemp -d /var/tmp/hf-idle.XXXX)
trap 'bin/holdfast down --data-dir "$dir" --force --wipe --yes 2> /dev/null' EXIT
bin/holdfast up --data-dir "$dir" "$@" 2> /dev/null
monitor=$(bin/holdfast status --data-dir "$dir" | awk '$1 == "mon.a" {print $3}')
sleep 60
counters() { echo "$(du -sb "$dir/log" | cut -f1) $(awk '/^write_bytes/ {print $2}' "/proc/$monitor/io")"; }
read -r logs0 store0 < <(counters)
sleep "$seconds"
read -r logs1 store1 < <(counters)
echo "an idle day: $(((logs1 - logs0) * 86400 / seconds / 10**6)) MB of logs; the monitor writes $(((store1 - store0) * 86400 / seconds / 10**6)) MB"
