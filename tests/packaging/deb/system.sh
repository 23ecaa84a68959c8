#!/usr/bin/env bash
# A minimal, isolated Debian system with Holdfast's package and its dependencies.
#   system.sh make SUITE DEB DIR      creates the system in the new directory DIR; SUITE is bookworm or trixie
#   system.sh boot DIR SCRIPT         boots systemd in new namespaces, runs SCRIPT as a unit, and shuts down. If SCRIPT created /cut,
#                                     simulates a power loss instead, and detaches the loop devices listed in that file
#   system.sh run DIR SCRIPT [ARG..]  runs SCRIPT with a private PID namespace, /run and /tmp; all its processes exit with it
set -euo pipefail
usage() { sed -n '2,6p' "$0" | cut -c3-; exit 2; }

# The system with the package's dependencies is cached until they or these scripts change.
make_system() {
  local suite=$1 deb=$2 dir=$3 installer=${BASH_SOURCE%/*}/../../debian-root.sh cache=${XDG_CACHE_HOME:-$HOME/.cache}/holdfast/debian base
  DEPENDS=$(dpkg-deb --field "$deb" Depends)
  export DEPENDS
  base=$cache/$suite-$({ echo "$DEPENDS"; cat "$0" "$installer"; } | sha256sum | cut -c1-12)
  mkdir -p "$cache"
  exec 9> "$cache/lock"
  flock 9
  if [ ! -e "$base" ]; then
    rm -rf --one-file-system "$cache/$suite"-*
    "$installer" "$suite" "$base.new" --variant=minbase --include=systemd-sysv,procps,iproute2 \
      --customize-hook='chroot "$1" apt-get satisfy --yes --quiet --no-install-recommends "$DEPENDS"'
    mv "$base.new" "$base"
  fi
  cp --archive --reflink=auto "$base" "$dir"
  exec 9>&-
  cp "$deb" "$dir/holdfast.deb"
  chroot "$dir" apt-get install --yes --quiet --no-install-recommends /holdfast.deb
}

run() {
  local dir=$1 script=$2
  shift 2
  install -m 755 "$script" "$dir/script"
  exec unshare --mount --pid --fork --kill-child bash -euc '
    cd "$0"
    mount --make-rprivate /
    mount -t proc proc proc
    mount --rbind /dev dev
    mount --rbind /sys sys
    mount -t tmpfs run run
    mount -t tmpfs tmp tmp
    exec chroot . /script "$@"' "$dir" "$@"
}

# Units that would act on the host's udev or kernel are masked.
boot() {
  local dir units unit group
  dir=$(realpath "$1") units="$1/etc/systemd/system"
  install -m 755 "$2" "$dir/script"
  cat > "$units/script.service" << 'UNIT'
[Unit]
After=multi-user.target
[Service]
Type=oneshot
Environment=HOME=/root
ExecStart=/bin/sh -c '/script > /out 2>&1; echo $? > /rc; [ ! -e /cut ] || { sync /out /rc; touch /now; sleep infinity; }'
ExecStopPost=/bin/systemctl exit --no-block
TimeoutStartSec=infinity
UNIT
  mkdir -p "$units/default.target.wants"
  ln -sf ../script.service "$units/default.target.wants/script.service"
  ln -sf /lib/systemd/system/multi-user.target "$units/default.target"
  for unit in systemd-udevd.service systemd-udevd-kernel.socket systemd-udevd-control.socket systemd-udev-trigger.service \
    systemd-modules-load.service systemd-sysctl.service systemd-remount-fs.service dev-hugepages.mount; do
    ln -sf /dev/null "$units/$unit"
  done
  rm -f "$dir/rc" "$dir/out" "$dir/cut" "$dir/now"
  cat /proc/sys/kernel/random/uuid > "$dir/boot_id"
  group=$(findmnt --noheadings --first-only --types cgroup2 --output TARGET)/hf-package.$$
  mkdir "$group"
  (
    echo "$BASHPID" > "$group/cgroup.procs"
    exec unshare --mount --pid --cgroup --uts --ipc --fork --kill-child bash -euc '
      mount --make-rprivate /
      mount --bind "$0" "$0"
      cd "$0"
      mount -t proc proc proc
      mount --bind boot_id proc/sys/kernel/random/boot_id
      mount --rbind /dev dev
      mount --rbind /sys sys
      umount --recursive sys/fs/cgroup
      mount -t cgroup2 cgroup2 sys/fs/cgroup
      mount -t tmpfs run run
      mount -t tmpfs tmp tmp
      exec env -i container=holdfast PATH=/usr/sbin:/usr/bin:/sbin:/bin chroot . /lib/systemd/systemd --log-target=console' "$dir"
  ) < /dev/null > "$dir/console" 2>&1 &
  disown
  while kill -0 $! 2> /dev/null; do
    [ ! -e "$dir/now" ] || echo 1 > "$group/cgroup.kill"
    sleep 0.2
  done
  while grep -qx 'populated 1' "$group/cgroup.events"; do sleep 0.2; done
  [ ! -e "$dir/cut" ] || grep "^/dev/loop" "$dir/cut" | xargs --no-run-if-empty losetup --detach
  find "$group" -depth -type d -exec rmdir {} +
  cat "$dir/out"
  return "$(cat "$dir/rc")"
}

case "${1:-}" in
  make) [ $# = 4 ] || usage; make_system "$2" "$(realpath "$3")" "$4" ;;
  boot) [ $# = 3 ] || usage; boot "$2" "$3" ;;
  run) [ $# -ge 3 ] || usage; shift; run "$@" ;;
  *) usage ;;
esac
