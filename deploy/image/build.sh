#!/usr/bin/env bash
# build.sh BINARY ARCH TARBALL builds the Dockerfile around a compiled binary, without a
# container engine or a registry. dist.sh sets VERSION, COMMIT and DIST_TOOLS.
set -euo pipefail
work=$(mktemp -d)
trap '"$DIST_TOOLS/bin/buildah" "${storage[@]}" unshare rm -rf "$work" 2>/dev/null || rm -rf "$work"' EXIT
storage=(--root "$work/storage" --runroot "$work/run" --storage-driver vfs)

mkdir "$work/context"
deploy/image/stage.sh "$1" "$DIST_TOOLS/ssl/cacert.pem" "$work/build/out"
CONTAINERS_HELPER_BINARY_DIR=$DIST_TOOLS/lib/podman "$DIST_TOOLS/bin/buildah" "${storage[@]}" build --quiet \
	--signature-policy "$DIST_TOOLS/etc/containers/policy.json" --isolation chroot --pull=never \
	--file "$PWD/Dockerfile" --build-context "build=$work/build" --platform "linux/$2" \
	--label "org.opencontainers.image.version=$VERSION" --label "org.opencontainers.image.revision=$COMMIT" \
	--tag "oci:$work/image:docker.io/library/statuswire:$VERSION" "$work/context"

# `docker load` and crane read manifest.json; Podman and containerd read the OCI layout.
(cd "$work/image" && node -e '
const blob = ({ digest }) => "blobs/" + digest.replace(":", "/");
const read = (file) => JSON.parse(fs.readFileSync(file));
const { config, layers } = read(blob(read("index.json").manifests[0]));
console.log(JSON.stringify([{ Config: blob(config), RepoTags: ["statuswire:" + process.env.VERSION], Layers: layers.map(blob) }]));
' >manifest.json)
tar --create --file "$3" --directory "$work/image" --owner 0 --group 0 oci-layout index.json manifest.json blobs
