#!/bin/sh
set -e
# rpm renames edited configuration on removal. Restore the names, so that a reinstall uses it.
if [ "$1" = 0 ]; then
	for file in /etc/statuswire/statuswire.conf /etc/statuswire/nats.conf; do
		if [ -e "$file.rpmsave" ] && [ ! -e "$file" ]; then mv "$file.rpmsave" "$file"; fi
	done
fi
if [ -d /run/systemd/system ]; then systemctl daemon-reload || true; fi
