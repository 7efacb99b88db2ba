#!/bin/sh
# The group must exist before the configuration files are unpacked.
set -e
getent group statuswire >/dev/null || groupadd --system statuswire
getent passwd statuswire >/dev/null || useradd --system --gid statuswire --no-create-home \
	--home-dir /var/lib/statuswire --shell /usr/sbin/nologin --comment Statuswire statuswire
