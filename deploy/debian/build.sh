#!/usr/bin/env bash
# Packs bin/holdfast and bin/holdfastd into a Debian package; `make deb` builds both first. $BIN replaces bin.
#   build.sh VERSION DIR    writes DIR/holdfast_VERSION_ARCH.deb
# The package runs on the Debian that built it and on newer ones: build it on Debian 12 for Debian 12 and 13.
set -euo pipefail
[ $# = 2 ] || { sed -n '2,4p' "$0" | cut -c3-; exit 2; }
version=$1 out=$(realpath -m "$2")
cd "$(dirname "$0")/../.."
arch=$(dpkg --print-architecture)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
root=$work/root
put() { install -D -m "$1" "$2" "$root/$3"; } # put MODE FILE DESTINATION

put 755 "${BIN:-bin}/holdfast" usr/bin/holdfast
put 755 "${BIN:-bin}/holdfastd" usr/bin/holdfastd
ln -s holdfast "$root/usr/bin/kubectl-holdfast"
for unit in holdfast holdfast-agent holdfast-watchdog; do
  put 644 "deploy/node/$unit.service" "usr/lib/systemd/system/$unit.service"
  # Drop the header lines about manual installation, which the package makes unnecessary.
  sed -i -e 's|/usr/local/bin/|/usr/bin/|g' -e '/^# .*cp it to/d' -e '/^# (down first/d' "$root/usr/lib/systemd/system/$unit.service"
done
for file in deploy/monitoring/alerts.yaml deploy/monitoring/board-*.json; do put 644 "$file" "usr/share/holdfast/monitoring/${file##*/}"; done
put 644 deploy/debian/needrestart.conf etc/needrestart/conf.d/holdfast.conf
put 644 LICENSE usr/share/doc/holdfast/copyright
go run ./deploy/internal/licenses > "$root/usr/share/doc/holdfast/THIRD-PARTY-LICENSES.txt"

go run ./cmd/holdfast/manual -man "$root/usr/share/man/man1" -completion "$work/completion"
put 644 deploy/debian/holdfastd.8 usr/share/man/man8/holdfastd.8
find "$root/usr/share/man" -type f -exec gzip -9n {} +
put 644 "$work/completion/holdfast" usr/share/bash-completion/completions/holdfast
put 644 "$work/completion/_holdfast" usr/share/zsh/vendor-completions/_holdfast
put 644 "$work/completion/holdfast.fish" usr/share/fish/vendor_completions.d/holdfast.fish

# Library dependencies come from the binary, the others from the container image's package list. The tools for storage stacks and
# backups are recommended. The servers of shares are only suggested, because Debian starts them, and they listen on all addresses.
mkdir "$work/debian"
printf 'Source: holdfast\n\nPackage: holdfast\nArchitecture: any\n' > "$work/debian/control"
libraries=$(cd "$work" && dpkg-shlibdeps -O "$root/usr/bin/holdfastd" 2> /dev/null | sed -n 's/^shlibs:Depends=//p')
listed() {
  awk -v wanted="$1" '/^#/ {field = /^# the (agent|Jobs)/ ? "Recommends" : /^# the servers of Shares/ ? "Suggests" : "Depends"}
    /^[a-z]/ && !/^lib/ && field == wanted {printf "%s%s", sep, $1; sep = ", "}' images/packages.txt
}

mkdir "$root/DEBIAN"
cat > "$root/DEBIAN/control" << END
Package: holdfast
Version: $version
Architecture: $arch
Maintainer: Holdfast maintainers <maintainers@holdfast.invalid>
Section: admin
Priority: optional
Homepage: https://github.com/holdfast-storage/holdfast
Installed-Size: $(du -sk "$root" | cut -f1)
Depends: $libraries, $(listed Depends)
Recommends: $(listed Recommends)
Suggests: $(listed Suggests), libnss-wrapper, wsdd, ntfs-3g, dosfstools, exfatprogs
Description: Ceph on the disks you have
 Holdfast starts a Ceph cluster on this machine with one command, and makes,
 mounts and grows volumes in it. It also makes OSDs and storage stacks of disks
 of mixed sizes, and serves volumes to Kubernetes.
END
echo /etc/needrestart/conf.d/holdfast.conf > "$root/DEBIAN/conffiles"
for script in postinst prerm postrm; do install -m 755 "deploy/debian/$script" "$root/DEBIAN/$script"; done

mkdir -p "$out"
dpkg-deb -Zzstd --root-owner-group --build "$root" "$out/holdfast_${version}_$arch.deb"
