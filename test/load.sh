#!/usr/bin/env bash
# Runs `make test` and `make check` repeatedly on a fully loaded machine, to find tests that depend on timing.
# A busy loop on each core takes all idle CPU time.
#
#   test/load.sh RUNS DIR    # saves the output of each run in DIR
#
# A failed run does not stop the series, but makes the exit code 1.
set -euo pipefail

if [[ $# != 2 || ! $1 =~ ^[1-9][0-9]*$ ]]; then
	echo "usage: $0 RUNS DIR" >&2
	exit 2
fi
runs=$1 dir=$2 failed=0
cores=$(getconf _NPROCESSORS_ONLN)
mkdir -p "$dir"

for ((i = 0; i < cores; i++)); do
	nice -n 10 bash -c "while kill -0 $$; do :; done" 2>/dev/null & # ends with this script
done

for ((run = 1; run <= runs; run++)); do
	log=$dir/$run.log began=$SECONDS result=passed
	make --keep-going test check UNIT_PACKAGES=$((3 * cores)) >"$log" 2>&1 || result=failed failed=1
	echo "run $run of $runs: $result, $((SECONDS - began)) s, $(uptime | grep -o 'load av.*'), $log"
	grep -E '^ *--- FAIL|^FAIL.|^make.*\*\*\*' "$log" || true
done
exit $failed
