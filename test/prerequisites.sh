#!/usr/bin/env bash
# Checks what tests need, and installs the Debian packages that are missing.
#
#   test/prerequisites.sh NAME...
#
# A name is a Debian package, or one of go, node, history, namespaces and conda, which the
# script cannot install. Any Chrome or Chromium counts as chromium. The script reports every
# problem before it installs anything.
set -euo pipefail
cd "$(dirname "$0")/.."

node_version=26
problems=() packages=()

has() { PATH=$PATH:/usr/sbin:/sbin command -v "$1" >/dev/null; }

at_least() { [[ $(printf '%s\n' "$1" "$2" | sort -V | sed -n 1p) == "$2" ]]; }

# Ubuntu has Chromium only as a snap.
is_ubuntu() { [[ -f /etc/os-release && $(</etc/os-release) == *[Uu]buntu* ]]; }

# Says how to get a Debian package on another system.
equivalent_of() {
	local python=${STATUSWIRE_PYTHON:-python3}
	case $1 in
	python3-jwt) echo "PyJWT: $python -m pip install pyjwt (STATUSWIRE_PYTHON selects the interpreter)" ;;
	python3-*) echo "${1#python3-}: $python -m pip install ${1#python3-} (STATUSWIRE_PYTHON selects the interpreter)" ;;
	postgresql) echo "the PostgreSQL server, with initdb on the PATH: brew install postgresql, or dnf install postgresql-server" ;;
	pgbouncer) echo "PgBouncer: brew install pgbouncer, or dnf install pgbouncer" ;;
	redis-server) echo "Redis, with redis-server on the PATH: brew install redis, or dnf install redis" ;;
	libnats-dev) echo "nats.c, where gcc finds its header and library: brew install cnats, and set CPATH and LIBRARY_PATH" ;;
	gcc | libc6-dev) echo "a C compiler named gcc, with the headers of the C library" ;;
	*) echo "the equivalent of the Debian package $1" ;;
	esac
}

installed() {
	case $1 in
	e2fsprogs) has mke2fs ;;
	iproute2) [[ $OSTYPE != linux* ]] || has ip ;;
	libc6-dev) gcc -E -include stdlib.h -xc /dev/null &>/dev/null ;;
	libnats-dev) gcc -E -include nats/nats.h -xc /dev/null &>/dev/null ;;
	nftables) [[ $OSTYPE != linux* ]] || has nft ;;
	postgresql) has initdb || compgen -G '/usr/lib/postgresql/*/bin/initdb' >/dev/null ;;
	prometheus) has prometheus && has promtool ;;
	python3-*) "${STATUSWIRE_PYTHON:-/usr/bin/python3}" -c "import ${1#python3-}" &>/dev/null ;;
	qemu-system-x86) has qemu-system-x86_64 ;;
	strace) [[ $OSTYPE != linux* ]] || has strace ;;
	systemd) has systemd-analyze ;;
	# Without root, buildah needs newuidmap to give files to the image's user.
	uidmap) ((EUID == 0)) || has newuidmap ;;
	webkit2gtk-driver) has WebKitWebDriver ;;
	xvfb) has Xvfb ;;
	*) has "$1" ;;
	esac
}

for name; do
	case $name in
	go)
		want=$(sed -n 's/^go //p' go.mod) found=$(go env GOVERSION 2>/dev/null) || true
		at_least "${found#go}" "$want" || problems+=("Go $want or later is required; found: ${found:-none}")
		;;
	node)
		found=$(node --version 2>/dev/null) || true
		at_least "${found#v}" $node_version || problems+=("Node.js $node_version or later is required; found: ${found:-none}")
		has npm || problems+=("npm is required")
		;;
	history)
		[[ -e .git && $(git rev-parse --is-shallow-repository 2>/dev/null) == false ]] ||
			problems+=("the releases are built from git history: use a full clone, or run git fetch --unshallow")
		;;
	namespaces)
		[[ $OSTYPE != linux* ]] || unshare --user --map-root-user --mount true 2>/dev/null ||
			problems+=("the full-disk tests and the scenario need user namespaces, but this fails: unshare --user --map-root-user --mount true")
		;;
	conda)
		has micromamba || has mamba || has conda ||
			problems+=("micromamba, mamba or conda is required, to install Python's tools, Helm and the packaging tools from conda-forge")
		;;
	chromium)
		problem=$(test/find-chromium.sh 2>&1 >/dev/null) && continue
		if [[ -z ${CHROMIUM:-} ]] && has apt-get && ! is_ubuntu; then
			packages+=(chromium chromium-headless-shell)
		else
			problems+=("$problem")
		fi
		;;
	*) installed "$name" || packages+=("$name") ;;
	esac
done

as_root=(env)
((EUID == 0)) || as_root=(sudo env)
if ((${#packages[@]})) && ! { has apt-get && has "${as_root[0]}"; }; then
	if has apt-get; then
		problems+=("make cannot install packages without root or sudo; run as root: apt-get install ${packages[*]}")
	else
		for name in "${packages[@]}"; do problems+=("$(equivalent_of "$name")"); done
	fi
fi
if ((${#problems[@]})); then
	printf 'missing prerequisite: %s\n' "${problems[@]}" >&2
	exit 1
fi
((${#packages[@]})) || exit 0

echo "will install with apt-get: ${packages[*]}"
if has flock; then # make may run several of these scripts, and apt-get fails if another one runs
	exec 9<test/prerequisites.sh
	flock 9
fi
{
	"${as_root[@]}" apt-get update -qq
	if [[ ${packages[*]} == *prometheus* && -n $(apt-cache madison promtool) ]]; then
		packages+=(promtool) # newer Debian releases package it separately
	fi
	"${as_root[@]}" DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${packages[@]}" >/dev/null
} 9<&-
for name in "${packages[@]}"; do
	case $name in
	caddy | haproxy | nginx | pgbouncer | prometheus | redis-server) # their packages start a service, but the tests start their own
		"${as_root[@]}" systemctl disable --now "$name" &>/dev/null || "${as_root[@]}" service "$name" stop &>/dev/null || true
		;;
	esac
done
