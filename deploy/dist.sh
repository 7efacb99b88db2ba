#!/usr/bin/env bash
# Writes the release files to dist/. Run it through `make dist`, which installs the tools.
set -euo pipefail
cd "$(dirname "$0")/.."
umask 022

COMMIT=$(git rev-parse HEAD)
[[ -z $(git status --porcelain) ]] || COMMIT+=-dirty
export COMMIT VERSION CGO_ENABLED=0 SYFT_CHECK_FOR_APP_UPDATE=false

work=$PWD/bin/dist
rm -rf dist "$work"
mkdir -p dist/helm "$work/completions"
echo '*' >dist/.gitignore

go build -trimpath -ldflags='-s -w' -o "$work/host" ./cmd/statuswire
"$work/host" man | gzip -9n >"$work/statuswire.1.gz"
for shell in bash zsh fish; do "$work/host" completion $shell >"$work/completions/statuswire.$shell"; done

# A snapshot needs no tag or remote, accepts uncommitted changes, and publishes nothing.
goreleaser release --snapshot --config deploy/goreleaser.yaml
mv "$work"/goreleaser/*.{tar.gz,zip,deb,rpm,spdx.json} dist/

for arch in amd64 arm64; do
	deploy/image/build.sh "$work"/goreleaser/statuswire_linux_"$arch"*/statuswire $arch "dist/statuswire_${VERSION}_image_$arch.oci.tar"
done

helm package deploy/helm --version "$VERSION" --app-version "$VERSION" --destination dist/helm
sed -e '/^ *build: /d' -e "s/statuswire:dev/statuswire:$VERSION/" deploy/compose.yaml >dist/compose.yaml
cp "bin/statuswire-client-$(node -p 'require("./client/package.json").version').tgz" dist/
cp bin/python/statuswire-* dist/

(cd dist && sha256sum statuswire* compose.yaml helm/* >checksums.txt)
rm -rf "$work"
ls dist
