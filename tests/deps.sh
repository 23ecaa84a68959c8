#!/usr/bin/env bash
# Installs missing Debian packages. `deps.sh build` installs the build dependencies, `deps.sh deb` also those of `make deb`,
# `deps.sh run` also those of a single-machine cluster, `deps.sh unit` also those of `make test`, and `deps.sh test` also those of
# the system tests, and `deps.sh browser` those of the web page's tests. `deps.sh cross` installs the tools of `make image-index`, and
# registers qemu-user with the kernel for the other architecture. Tests fetch Helm, axe-core and a kernel for guests when they need them.
# `deps.sh dist` installs the tools of `make dist`.
# If everything is installed, it does nothing.
set -euo pipefail

build=(gcc libc6-dev libcephfs-dev libprotobuf-dev librados-dev librbd-dev make protobuf-compiler)
run=(ceph-common ceph-fuse ceph-mds ceph-mgr ceph-mon ceph-osd cryptsetup-bin e2fsprogs qemu-utils
     qemu-block-extra qemu-system-common util-linux xfsprogs)
unit=(7zip acl attr btrfs-progs curl dmsetup dosfstools dpkg-dev fdisk fuse3 gdisk iproute2 kmod libvmdk-utils lvm2 mdadm ntfs-3g
      openssh-sftp-server openssl parted pebble procps prometheus radosgw rclone restic smartmontools systemd udev unzip xz-utils zstd)
system=(busybox-static conntrack containerd containernetworking-plugins ethtool iptables mmdebstrap nftables postgresql runc
        s3cmd socat uml-utilities user-mode-linux)
shares=(libnss-wrapper nfs-ganesha-ceph nfs-ganesha-rados-grace rsync samba samba-testsuite samba-vfs-modules smbclient wsdd)
browser=(chromium fonts-noto-cjk)
command -v npm > /dev/null || browser+=(npm) # fetches axe-core
if [ "$(uname -m)" = aarch64 ]; then other=amd64 processor=x86_64; else other=arm64 processor=aarch64; fi
cross=(arch-test binfmt-support "gcc-${processor/_/-}-linux-gnu" "libc6-dev-$other-cross" mmdebstrap qemu-user-static skopeo)

case "${1:-test}" in
  build) want=("${build[@]}") ;;
  deb) want=("${build[@]}" dpkg-dev) ;;
  dist) want=(zip) ;;
  cross) want=("${build[@]}" "${cross[@]}") ;;
  run) want=("${build[@]}" "${run[@]}") ;;
  unit) want=("${build[@]}" "${run[@]}" "${unit[@]}") ;;
  test) want=("${build[@]}" "${run[@]}" "${unit[@]}" "${system[@]}" "${shares[@]}") ;;
  browser) want=("${build[@]}" "${browser[@]}") ;;
  *) echo "usage: deps.sh build|deb|dist|cross|run|unit|test|browser" >&2; exit 2 ;;
esac

missing=()
for package in "${want[@]}"; do
  state=$(dpkg-query -W -f='${db:Status-Abbrev}' "$package" 2>/dev/null || true)
  [ "${state:0:2}" = ii ] || missing+=("$package")
done
finish() {
  [ "${1:-test}" != cross ] || arch-test "$other" > /dev/null || update-binfmts --enable "qemu-$processor" # systemd registers it, if it runs
}
if [ ${#missing[@]} = 0 ]; then finish "$@"; exit; fi

install=(apt-get --option Acquire::Retries=5 install --yes --quiet --no-install-recommends "${missing[@]}")
if [ "$(id -u)" != 0 ]; then
  echo "error: packages are missing; run as root: ${install[*]}" >&2
  exit 1
fi
echo "installing ${missing[*]}"
export DEBIAN_FRONTEND=noninteractive
# Prevent the packages from starting their services: clusters here are started manually.
policy=/usr/sbin/policy-rc.d
if [ ! -e "$policy" ]; then
  printf '#!/bin/sh\nexit 101\n' > "$policy"
  chmod +x "$policy"
  trap 'rm -f "$policy"' EXIT
fi
apt-get --option Acquire::Retries=5 update --quiet
"${install[@]}"
finish "$@"
