#!/bin/bash
# Runs in the guest. It reads scripts from the virtio serial port, one per line in base64, and runs
# each as the user admin. A script's output is followed by the line "#exit CODE".
set -eu
modprobe -a virtio_pci virtio_console virtio_blk
until port=$(compgen -G '/dev/vport*p1'); do sleep 0.1; done
exec <>"$port" >&0

as_admin() {
	setpriv --reuid admin --regid admin --init-groups --reset-env env --chdir /home/admin "$@"
}

# The second disk is a tar archive of the files that the test brings.
if [[ ! -e /var/lib/agent-unpacked ]]; then
	until [[ -b /dev/vda ]]; do sleep 0.1; done
	as_admin tar --extract </dev/vda
	touch /var/lib/agent-unpacked
fi
echo '#exit 0'

while read -r script; do
	base64 --decode <<<"$script" >/run/agent-script
	as_admin bash -e -o pipefail /run/agent-script </dev/null 2>&1 | cat
	printf '\n#exit %d\n' "${PIPESTATUS[0]}"
done
