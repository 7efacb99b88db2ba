#!/usr/bin/env bash
# Runs oxlint on every JavaScript, TypeScript, Vue and Svelte file that git does not ignore,
# untracked files included, except built files and those in exempt.txt.
# Then checks the format of those in client/ with Prettier.
#
#   run.sh [ARGUMENT...]   check; the arguments go to oxlint (--fix)
#   run.sh format          only apply the format
#
# exempt.txt lists the files that existed in release 3b1b47a. It may only shrink: an entry
# must name a file of that release which still exists, and a removed entry cannot return.
set -euo pipefail
cd "$(dirname "$0")/../.."
export LC_ALL=C

release=3b1b47a12654c2e2b884fa0d7e237d5e8ec63b2d
list=test/lint/exempt.txt

# reject fails with a message if a list of files is not empty.
reject() {
	[[ -z $2 ]] && return
	printf '%s: %s:\n%s\n' "$list" "$1" "$2" >&2
	exit 1
}

if ! git cat-file -e "$release^{commit}" 2>/dev/null; then
	echo "commit ${release:0:7} is not in this clone: run \`git fetch --unshallow\`" >&2
	exit 1
fi

sources=$(git ls-files -z --cached --others --exclude-standard -- \
	'*.js' '*.mjs' '*.cjs' '*.jsx' '*.ts' '*.mts' '*.cts' '*.tsx' '*.vue' '*.svelte' ':!web/dist' ':!console/dist' |
	while IFS= read -r -d '' file; do [[ ! -f $file ]] || echo "$file"; done | sort -u)
exempt=$(sort -u "$list")
released=$(git ls-tree -r --name-only "$release" | sort)
removed=$(git log --format= --patch --no-color "$release..HEAD" -- "$list" | sed -n 's/^-\([^-]\)/\1/p' | sort -u)

reject "these files are newer than ${release:0:7} and cannot be exempt" "$(comm -23 <(echo "$exempt") <(echo "$released"))"
reject "these files no longer exist; remove them from the list" "$(comm -23 <(echo "$exempt") <(echo "$sources"))"
reject "these files were removed from the list and cannot be exempt again" "$(comm -12 <(echo "$exempt") <(echo "$removed"))"

linted=()
formatted=()
while IFS= read -r file; do
	linted+=("./$file")
	[[ $file != client/* ]] || formatted+=("$file")
done < <(comm -13 <(echo "$exempt") <(echo "$sources"))

prettier() {
	test/lint/node_modules/.bin/prettier --config test/lint/prettierrc.json --log-level warn "$@" "${formatted[@]}"
}

if [[ ${1-} == format ]]; then
	prettier --write
	exit
fi

test/lint/node_modules/.bin/oxlint --config test/lint/oxlintrc.json --disable-nested-config \
	--deny-warnings --report-unused-disable-directives "$@" "${linted[@]}"
if ! prettier --check; then
	echo "not formatted: run \`make format-js\`" >&2
	exit 1
fi
