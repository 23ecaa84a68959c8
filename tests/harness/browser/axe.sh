#!/usr/bin/env bash
# Fetches axe-core, the accessibility checker that the tests of the web page use, into the user's cache.
set -euo pipefail

version=4.14.2
sum=4f9b0b180ddb9182920e95d5ae9cf1c4d55b71b9ceacf1d1cf42b06b13de7e34
dir=${XDG_CACHE_HOME:-$HOME/.cache}/holdfast/axe-core

intact() { echo "$sum  $1" | sha256sum --check --status 2> /dev/null; }
mkdir -p "$dir"
exec 9> "$dir.lock"
flock 9 # tests run in parallel
if intact "$dir/axe.min.js"; then exit; fi
echo "fetching axe-core $version" >&2
cd "$dir"
npm pack --silent "axe-core@$version" > /dev/null
tar --extract --to-stdout --file "axe-core-$version.tgz" package/axe.min.js > fetched.js
rm "axe-core-$version.tgz"
intact fetched.js || { echo "error: axe-core $version does not have the expected SHA-256" >&2; exit 1; }
mv fetched.js axe.min.js
