#!/bin/sh
set -e
# dpkg passes "remove" and rpm passes 0, unless this is an upgrade.
case $1 in remove | 0)
	if [ -d /run/systemd/system ]; then systemctl disable --now statuswire.service || true; fi
esac
