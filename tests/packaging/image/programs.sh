# Runs inside the image: starts each program that Holdfast runs. $1 is Holdfast's version.
# shellcheck shell=bash

# prints PATTERN COMMAND... fails unless the command prints the pattern. Some programs report their version with an exit status of 1.
prints() {
  local out status=0
  out=$("${@:2}" 2>&1) || status=$?
  [ "$status" -lt 126 ] && grep -qiE -- "$1" <<< "$out" || { echo "${*:2}: status $status, and no \"$1\" in: $out"; exit 1; }
}

for program in holdfast kubectl-holdfast holdfastd; do prints "$1" "$program" --version; done
prints usage holdfast-operator --help
prints LGPL cat /usr/share/doc/ceph-common/copyright

for program in ceph ceph-{mon,mgr,osd,mds,authtool,conf} radosgw radosgw-admin rados rbd monmaptool; do
  prints "^ceph version" "$program" --version
done
[ "$(uname -m)" != x86_64 ] || prints "^ceph version" ceph-fuse --version # Debian has it only for amd64
for program in ceph-{bluestore,kvstore,monstore,objectstore}-tool crushtool osdmaptool cephfs-{journal-tool,table-tool,data-scan}; do
  prints "usage|options" "$program" --help
done
for program in blkid blockdev losetup mount umount partx sfdisk wipefs fstrim; do prints util-linux "$program" --version; done
for program in cryptsetup mdadm smartctl qemu-img qemu-storage-daemon fusermount3; do
  prints "^$program.* v?[0-9]+\." "$program" --version
done
for program in mkfs.xfs xfs_growfs xfs_repair e2fsck; do prints "^$program.* [0-9]+\." "$program" -V; done
prints "^mke2fs [0-9]" mkfs.ext4 -V
prints "^resize2fs [0-9]" resize2fs
prints "LVM version" lvm version
prints "^kmod version" modprobe --version
prints iproute2 ip -V
prints "^restic [0-9]" restic version
prints ^OpenSSH ssh -V
prints " rbd " qemu-img --help
python3 -c 'import rados, rbd, cephfs, cherrypy, sqlite3'

diff <(dpkg-query --show --showformat '${Package} ${Version}\n' | LC_ALL=C sort) /usr/share/holdfast/packages.txt
echo "$(uname -m): $(ceph-mon --version), $(wc -l < /usr/share/holdfast/packages.txt) packages"
