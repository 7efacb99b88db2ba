#!/usr/bin/env bash
# Runs a test binary that stands still for 0.15 s again and again, as it does now and then on
# a busy machine. A test that leans on a shorter time falls in minutes, not once in ten runs.
#
#   go test -exec "$PWD/test/stall.sh" ./internal/gateway
set -u

(
	trap '' INT TERM HUP # never between a STOP and its CONT: it ends with the binary
	while sleep "0.0$((RANDOM % 9 + 1))" && kill -STOP $$; do
		sleep 0.15
		kill -CONT $$
	done
) >/dev/null 2>&1 &
exec "$@"
