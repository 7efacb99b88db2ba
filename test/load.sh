#!/usr/bin/env bash
# Runs `make test` so many times in a row on a machine that has no processor to spare, to
# find what leans on time. Its parts, and two packages for each core, run side by side, and
# a loop on each core takes what they leave. Nothing comes from go test's cache.
#
#   test/load.sh RUNS DIR    # what each run has printed is kept in DIR
#
# A red run does not end the row; the exit code is 1 if there was one.
set -euo pipefail

if [[ $# != 2 || ! $1 =~ ^[1-9][0-9]*$ ]]; then
	echo "usage: $0 RUNS DIR" >&2
	exit 2
fi
runs=$1 dir=$2 red=0
cores=$(getconf _NPROCESSORS_ONLN)
mkdir -p "$dir"

for ((i = 0; i < cores; i++)); do
	nice -n 10 bash -c "while kill -0 $$; do :; done" 2>/dev/null & # ends with this script
done

for ((run = 1; run <= runs; run++)); do
	log=$dir/$run.log began=$SECONDS result=green
	GOFLAGS="${GOFLAGS:-} -count=1 -p=$((2 * cores))" make --jobs=3 --keep-going test >"$log" 2>&1 || result=red red=1
	echo "run $run of $runs: $result, $((SECONDS - began)) s, $(uptime | grep -o 'load av.*'), $log"
	grep -E '^ *--- FAIL|^FAIL.|^make.*\*\*\*' "$log" || true
done
exit $red
