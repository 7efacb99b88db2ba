#!/usr/bin/env bash
# check-tag.sh TAG fails unless TAG is this source's version, and the changelog dates that release.
set -euo pipefail
cd "$(dirname "$0")/.."

tag=${1:?usage: check-tag.sh TAG}
version=$(<internal/platform/buildinfo/VERSION)
if [[ $tag != "v$version" ]]; then
	echo "the tag is $tag, but internal/platform/buildinfo/VERSION requires v$version" >&2
	exit 1
fi
if ! grep -qxE "## ${version//./\\.} \([0-9-]{10}\)" CHANGELOG.md; then
	echo "CHANGELOG.md needs the heading: ## $version (YYYY-MM-DD)" >&2
	exit 1
fi
