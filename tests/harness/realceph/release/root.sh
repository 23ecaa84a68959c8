#!/usr/bin/env bash
# Runs other Ceph releases on this machine as if installed. Each is a directory with the packages of the Debian release that ships it.
#   root.sh make RELEASE               downloads 16, 18 or 20 (700 MB, a few minutes), unless it is already cached
#   root.sh enter RELEASE CMD [ARG..]  runs a command in that release. It sees the host's files, except for /usr, /etc and /var/lib
# RELEASE may also be "wine": Debian 13 with wine and without Ceph, for the test of the Windows program.
# Examples (the second runs all tests on a newer Debian):
#   root.sh make 20 && root.sh enter 20 "$PWD/bin/holdfast" --data-dir /var/tmp/c up
#   root.sh make 18 && root.sh enter 18 make test test-system
set -euo pipefail
here=$(realpath "${BASH_SOURCE%/*}/../../../..")
cache=${XDG_CACHE_HOME:-$HOME/.cache}/holdfast/ceph
usage() { sed -n '2,8p' "$0" | cut -c3-; exit 2; }
[ $# -ge 2 ] || usage
release=$2
root=$cache/$release

make_root() {
  [ ! -e "$root/made" ] || return 0
  mkdir -p "$cache"
  exec 9> "$root.lock"
  flock 9
  [ ! -e "$root/made" ] || return 0
  local work
  work=$(mktemp -d "$root.XXXXXX")
  # expand $work now
  trap "rm -rf '$work'" EXIT
  if [ "$release" = wine ]; then
    "$here/tests/debian-root.sh" trixie "$work/root" --variant=essential --include=wine,wine64,mount
  else
    (cd "$here" && go run ./images/build -ceph "$release" -unpack "$work/root") # the same contents as the container image
  fi
  for file in hosts resolv.conf; do rm -f "$work/root/etc/$file"; touch "$work/root/etc/$file"; done # mount points for the host's files
  touch "$work/root/made"
  rm -rf "$root"
  mv "$work/root" "$root"
}

enter() {
  [ -e "$root/made" ] || { echo "error: Ceph $release is not here yet: run $0 make $release" >&2; exit 1; }
  local go
  go=$(go env GOROOT 2> /dev/null || true) # tests build programs
  # the inner shell expands the variables
  exec unshare --mount bash -euc '
    root=$1 here=$2 go=$3 from=$PWD; shift 3
    mount --make-rprivate /
    mount --bind "$root" "$root"
    mkdir -p /var/lib/holdfast-clusters # shared with the host, like the ports
    for dir in /dev /proc /sys /run /tmp /var/tmp /var/lib/holdfast-clusters "${HOLDFAST_TEST_STATE:-}" "$HOME" "$here" "$go"; do
      [ -d "$dir" ] || continue
      mkdir -p "$root$dir"
      mount --rbind "$dir" "$root$dir"
    done
    for file in /etc/hosts /etc/resolv.conf; do mount --bind "$file" "$root$file"; done
    # Use pivot_root instead of chroot, so that programs inside can create their own mount namespaces.
    cd "$root"
    mkdir -p .outside
    pivot_root . .outside
    umount --lazy /.outside
    cd "$from"
    exec "$@"' - "$root" "$here" "$go" "$@"
}

case "$1" in
  make) make_root ;;
  enter) shift 2; enter "$@" ;;
  *) usage ;;
esac
