#!/bin/sh
set -e
# The package does not own the data directory, so removing it never touches the data.
[ -e /var/lib/statuswire ] || install -d -m 0700 -o statuswire -g statuswire /var/lib/statuswire
if [ -d /run/systemd/system ]; then
	systemctl daemon-reload || true
	# Without --no-block, a cluster node that waits for a quorum would stall the upgrade.
	systemctl --no-block try-restart statuswire.service || true
fi
