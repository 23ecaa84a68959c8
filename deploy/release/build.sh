#!/usr/bin/env bash
# Writes all files of a release; `make release` runs it.
#   build.sh VERSION DIR REPOSITORY    DIR must not exist, and appears only when it is complete. The manifests and charts name the image
#                                      REPOSITORY:VERSION
set -euo pipefail
[ $# = 3 ] || { sed -n '2,4p' "$0" | cut -c3-; exit 2; }
version=$1 out=$(realpath -m "$2") repository=$3
cd "$(dirname "$0")/../.."
fail() { echo "error: $*" >&2; exit 1; }

number='(0|[1-9][0-9]*)'
[[ $version =~ ^v$number\.$number\.$number(-(alpha|beta|rc)\.$number)?$ ]] ||
  fail "\"$version\" is not the version of a release: run make release VERSION=v0.1.0, or VERSION=v0.1.0-rc.1"
[[ $repository =~ ^[a-z0-9-]+((\.[a-z0-9-]+)+(:[0-9]+)?|:[0-9]+)(/[a-z0-9._-]+)+$ ]] ||
  fail "REPOSITORY must be HOST/PATH, in lower case and without a tag, such as registry.example.org/holdfast"
[ ! -e "$out" ] || fail "$out exists: choose another version, or remove the directory if it was never published"
[ -z "${CEPH:-}" ] || fail "a release has the default release of Ceph: leave CEPH out"
[ "$(id -u)" = 0 ] || fail "building the container image needs root"
grep -qx VERSION_CODENAME=bookworm /etc/os-release || echo "warning: this is not Debian 12, so the package may not install there" >&2
[ -z "$(git status --porcelain)" ] || echo "warning: the release will contain uncommitted changes" >&2

tests/deps.sh deb
tests/deps.sh cross
helm=$(tests/harness/helm/install.sh)
umask 022
mkdir -p "${out%/*}"
work=$(mktemp -d "$out.partial.XXXXXX")
trap 'rm -rf "$work"' EXIT
files=$work/files plain=${version#v}

make --no-print-directory build dist VERSION="$version" BIN="$work/bin" DIST="$files"
go run ./deploy/internal/licenses > "$files/THIRD-PARTY-LICENSES.txt"

# With "~", a pre-release is older than its release for apt. The file's name has none, because GitHub would replace it.
BIN=$work/bin deploy/debian/build.sh "${plain/-/\~}" "$work"
mv "$work"/*.deb "$files/holdfast_${plain}_$(dpkg --print-architecture).deb"

manifests=holdfast-$version-manifests
mkdir "$work/$manifests"
git ls-files -z 'deploy/*.yaml' 'deploy/*.json' 'deploy/csi/*.sh' ':!deploy/charts' LICENSE |
  xargs -0 cp --parents --target-directory "$work/$manifests"
find "$work/$manifests" -name '*.yaml' -exec sed -i "s|image: holdfast:dev\$|image: $repository:$version|" {} +
sed -i -E -e "s,^(  - name|    newName): holdfast\$,\1: $repository," -e "s,newTag: dev\$,newTag: $version," \
  "$work/$manifests/deploy/kustomization.yaml"
tar -C "$work" --owner=0 --group=0 --numeric-owner -czf "$files/$manifests.tar.gz" "$manifests"
{
  echo "# Holdfast $version: the operator, its CRDs and its permissions. It uses no disk until you create a CephCluster."
  tail -n +2 "$work/$manifests/deploy/common.yaml"
  echo ---
  cat "$work/$manifests/deploy/operator.yaml"
} > "$files/install.yaml"

git ls-files -z deploy/charts | xargs -0 cp --parents --target-directory "$work"
sed -i -e "s|^  repository: holdfast\$|  repository: $repository|" -e "s|^  tag: dev |  tag: $version |" \
  "$work/deploy/charts/holdfast/values.yaml"
"$helm" package "$work"/deploy/charts/* --version "$plain" --app-version "$version" --destination "$files"

go run ./images/build -index -bin "$work/bin" -name "$repository:$version" -version "$version" -max-age 24h -snapshot "${SNAPSHOT:-}" \
  -licenses "$files/THIRD-PARTY-LICENSES.txt" -out "$files/holdfast-$version-image.tar"

(cd "$files" && rm SHA256SUMS && sha256sum -- * > ../SHA256SUMS && mv ../SHA256SUMS . && chmod 644 -- *)
mv --no-target-directory "$files" "$out"
echo "wrote $out:"
ls -1sh "$out"
