#!/usr/bin/env bash
# Downloads a newer kernel for the guests: from 6.16 on, they need no ptrace and take half the time. The kernel comes from the next
# Debian release, with the C library that it requires. Nothing else on this machine uses either. If the kernel is unavailable, the guests
# boot the installed Debian's kernel, and the script retries after a day.
set -euo pipefail
suite=forky
dir=${XDG_CACHE_HOME:-$HOME/.cache}/holdfast/uml
mkdir -p "${dir%/*}"
exec 9> "$dir.lock"
flock 9 # tests run in parallel
if [ -x "$dir/kernel" ] || [ -n "$(find "$dir.none" -mmin -1440 2> /dev/null)" ] || linux.uml --help 2>&1 | grep '^seccomp=' > /dev/null; then exit 0; fi

echo "fetching the kernel of Debian's $suite for the guests" >&2
work=$(mktemp -d "$dir.XXXXXX")
ended() {
  if [ ! -x "$dir/kernel" ]; then
    tail -n 3 "$work/log" >&3 || true
    echo "note: there is no newer kernel for the guests of tests: they boot this machine's, and take longer" >&3
    touch "$dir.none"
  fi
  rm -rf "$work"
  exit 0
}
exec 3>&2
trap ended EXIT
cd "$work"
exec > log 2>&1
mkdir -p lists/partial cache/archives/partial root
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' 'Origin: Debian' | grep -v security | head -n 1 || true)
echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] ${mirror:-http://deb.debian.org/debian} $suite main" > sources.list
apt=(apt-get --quiet --option Acquire::Retries=2 --option APT::Sandbox::User=root --option "Dir::Etc::SourceList=$work/sources.list" --option Dir::Etc::SourceParts=-
     --option "Dir::State::Lists=$work/lists" --option "Dir::Cache=$work/cache")
"${apt[@]}" update
"${apt[@]}" download user-mode-linux libc6
for package in *.deb; do dpkg-deb --extract "$package" root; done

mkdir uml
mv root/usr/lib/uml/modules uml/modules
cp root/usr/lib/*/ld-linux-x86-64.so.2 uml/ld.so
cp root/usr/lib/*/libc.so.6 uml/
# The loader's path is embedded in the binary, so the replacement is padded to the same length.
perl -0777 -pe 's|/lib64/ld-linux-x86-64\.so\.2|"./ld.so" . "\0" x 20|e' root/usr/bin/linux.uml > uml/linux.uml
cat > uml/kernel <<'END'
#!/bin/sh
cd "${0%/*}" && LD_LIBRARY_PATH=$PWD exec ./linux.uml "$@"
END
chmod +x uml/ld.so uml/linux.uml uml/kernel
uml/kernel --version
rm -rf "$dir"
mv uml "$dir"
