#!/bin/sh
# stage.sh BINARY CA_BUNDLE OUT lays out the image's files: OUT/root for root, and OUT/state
# for the server's user.
set -eu
umask 022
root=$3/root
install -D -m 0755 "$1" "$root/usr/bin/statuswire"
install -D -m 0644 "$2" "$root/etc/ssl/certs/ca-certificates.crt"
install -D -m 0644 "$(dirname "$0")/../../LICENSE" "$root/usr/share/doc/statuswire/copyright"
mkdir -p "$root/etc/statuswire" "$root/var/lib" "$3/state"
install -d -m 1777 "$root/tmp"
install -d -m 0770 "$3/state/statuswire"
echo 'statuswire:x:65532:65532::/var/lib/statuswire:/sbin/nologin' >"$root/etc/passwd"
echo 'statuswire:x:65532:' >"$root/etc/group"
