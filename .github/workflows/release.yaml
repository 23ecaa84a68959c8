# Publishes the files of `make release` for a version's tag. docs/development/releases.md has the steps and the settings.
name: release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+*"]

permissions: {}

concurrency: release-${{ github.ref }}

env:
  VERSION: ${{ github.ref_name }}
  REPOSITORY: ${{ vars.IMAGE_REPOSITORY }}

jobs:
  build: # runs the code of dependencies, so it has no credentials for publishing
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - name: Free disk space
        run: sudo rm -rf /usr/local/lib/android /usr/local/.ghcup /usr/share/dotnet /opt/hostedtoolcache
      # The package must be built on Debian 12. Installing the image's packages needs mounts, and an emulator for arm64.
      - name: make release
        env:
          SNAPSHOT: ${{ vars.DEBIAN_SNAPSHOT }}
        run: |
          sudo chown -R root: .
          docker run --rm --init --privileged --env SNAPSHOT --volume "$PWD:/src" --workdir /src golang:1.27-bookworm \
            make release VERSION="$VERSION" REPOSITORY="${REPOSITORY:?set the variable IMAGE_REPOSITORY}"
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: release
          path: dist/${{ github.ref_name }}
          if-no-files-found: error
          compression-level: 0

  publish:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    permissions:
      contents: write
    env:
      GH_TOKEN: ${{ github.token }}
      GH_REPO: ${{ github.repository }}
    steps:
      - uses: actions/download-artifact@d3f86a106a0bac45b974a628896c90dbdf5c8093 # v4.3.0
        with:
          name: release
      - name: Upload the files as a draft
        run: |
          sha256sum --check SHA256SUMS
          tags=$(gh release list --limit 1000 --json tagName --jq '.[].tagName')
          if grep -qxF "$VERSION" <<< "$tags"; then
            echo "::error::release $VERSION exists, and its image must not change: use a new version, or delete an unfinished draft"
            exit 1
          fi
          case $VERSION in *-*) prerelease=true ;; *) prerelease=false ;; esac
          tag=$(gh api "repos/$GH_REPO/git/ref/tags/$VERSION" --jq .object.sha)
          notes=$(gh api "repos/$GH_REPO/git/tags/$tag" --jq .message) # fails unless the tag is annotated
          gh release create "$VERSION" --draft --verify-tag --notes "$notes" --prerelease="$prerelease" ./*
      - name: Push the image
        env:
          REGISTRY_USER: ${{ vars.REGISTRY_USER }}
          REGISTRY_PASSWORD: ${{ secrets.REGISTRY_PASSWORD }}
        run: |
          skopeo login --username "$REGISTRY_USER" --password-stdin "${REPOSITORY%%/*}" <<< "$REGISTRY_PASSWORD"
          skopeo copy --all --preserve-digests "oci-archive:holdfast-$VERSION-image.tar:$VERSION" "docker://$REPOSITORY:$VERSION"
      - name: Publish the draft if the image is public
        run: |
          skopeo inspect --no-creds --raw "docker://$REPOSITORY:$VERSION"
          gh release edit "$VERSION" --draft=false
