#!/usr/bin/env bash
# Builds a Debian guest with systemd and Docker, as DIR/root.img and DIR/vmlinuz. Run it as root, or
# as root of a user namespace.
#
#   test/machine/build-guest.sh DIR COMPOSE_BINARY
set -euo pipefail
here=$(dirname "$0")
out=$1
compose=$2
root=$(mktemp -d)
trap 'rm -rf --one-file-system "$root"' EXIT
chmod 755 "$root"
PATH=$PATH:/usr/sbin:/sbin

# The kernel has the NVMe and ext4 drivers built in, so the guest needs no initrd.
packages=linux-image-cloud-amd64,systemd-sysv,dbus,sudo,curl,docker.io,docker-cli,iptables,kmod,zsh
mmdebstrap --quiet --mode=root --variant=apt --include=$packages --dpkgopt=force-unsafe-io \
	--essential-hook='mkdir -p "$1/etc/initramfs-tools"; echo update_initramfs=no >"$1/etc/initramfs-tools/update-initramfs.conf"' \
	--dpkgopt=force-confold \
	--customize-hook='chroot "$1" useradd --create-home --shell /bin/bash --groups adm,docker admin' \
	trixie "$root"

install -D -m 0755 "$compose" "$root/usr/local/lib/docker/cli-plugins/docker-compose"
install -m 0755 "$here/testdata/agent.sh" "$root/usr/local/sbin/agent"
install -m 0644 "$here/testdata/agent.service" "$root/etc/systemd/system/"
echo 'admin ALL=(ALL) NOPASSWD: ALL' >"$root/etc/sudoers.d/admin"
echo guest >"$root/etc/hostname"
echo '127.0.0.1 localhost guest' >"$root/etc/hosts"
: >"$root/etc/resolv.conf"

units=$root/etc/systemd/system
ln -s ../agent.service "$units/multi-user.target.wants/"
# The guest needs none of these, and under emulation they take most of its time to boot.
for unit in systemd-udevd{.service,-control.socket,-kernel.socket} systemd-udev-trigger.service systemd-logind.service getty.target modprobe@.service; do
	ln -sf /dev/null "$units/$unit"
done
# The tests start Docker when they need it.
rm "$units"/multi-user.target.wants/{docker,containerd}.service

rm -rf "$out"
mkdir -p "$out"
cp "$root"/boot/vmlinuz-* "$out/vmlinuz"
mke2fs -q -t ext4 -d "$root" "$out/root.tmp" 8G
mv "$out/root.tmp" "$out/root.img"
