#!/usr/bin/env bash
# release.sh FILES VERSION REPOSITORY: checks the files of a release, and unpacks their programs into the current directory.
set -euxo pipefail
files=$1 version=$2 image=$3:$2 plain=${2#v} licenses=THIRD-PARTY-LICENSES.txt

diff <(cd "$files" && sha256sum --check --strict SHA256SUMS | sed 's/: OK$//' | sort) \
  <(find "$files" -type f ! -name SHA256SUMS -printf '%f\n' | sort)

deb=$files/holdfast_${plain}_$(dpkg --print-architecture).deb
[ "$(dpkg-deb --field "$deb" Version)" = "${plain/-/\~}" ]
dpkg-deb --extract "$deb" deb
cmp "$files/$licenses" "deb/usr/share/doc/holdfast/$licenses"

for archive in "$files"/*.tar.gz; do tar -xzf "$archive"; done
unzip -q "$files/holdfast-$version-windows-amd64.zip"
for dir in "holdfast-$version"-*64; do cmp "$files/$licenses" "$dir/$licenses"; done

for arch in amd64 arm64; do
  skopeo --override-arch "$arch" copy --quiet "oci-archive:$files/holdfast-$version-image.tar:$version" "dir:$arch"
  [ "$(skopeo inspect --format '{{index .Labels "org.opencontainers.image.version"}}' "dir:$arch")" = "$version" ]
  programs=$(skopeo inspect --format '{{index .Layers 1}}' "dir:$arch")
  tar -xf "$arch/${programs#sha256:}" -C "$arch"
  cmp "$files/$licenses" "$arch/usr/share/holdfast/$licenses"
done
tar -xOf "$files/holdfast-$version-image.tar" index.json | grep -F "\"$image\"" # the name after an import into containerd

for chart in holdfast holdfast-cluster; do
  "$HELM" show chart "$files/$chart-$plain.tgz" | grep -Fx "appVersion: $version"
  "$HELM" template test "$files/$chart-$plain.tgz" > "$chart.yaml"
done
grep -Fx 'kind: CephCluster' holdfast-cluster.yaml
deploy=holdfast-$version-manifests/deploy
for manifests in "$files/install.yaml" holdfast.yaml "$deploy"; do
  [ "$(grep -rhoP '^ +image: \K\S*holdfast\S*' "$manifests" | sort -u)" = "$image" ]
done
grep -F "newTag: $version" "$deploy/kustomization.yaml"
diff <(grep -v '^#' "$files/install.yaml") <(echo --- | cat "$deploy/common.yaml" - "$deploy/operator.yaml" | grep -v '^#')
