#!/bin/bash
# `sudo npm run check:deb [-- STEP...]` builds both packages and tries them in throwaway copies of a Debian 12 root, each with its
# own mount, PID and network namespaces. Nothing is installed on this machine. The root is cached, in LATTICE_DEB_ROOT if set.
set -euo pipefail
cd "$(dirname "$0")/../../.."
base=${LATTICE_DEB_ROOT:-${XDG_CACHE_HOME:-$HOME/.cache}/lattice-tests/bookworm-libatomic}
arm_libraries=/usr/aarch64-linux-gnu
if [ "$(id -u) $(uname -m)" != '0 x86_64' ] || ! ls $arm_libraries/lib/{libstdc++.so.6,libatomic.so.1} >/dev/null ||
  ! hash ip debootstrap lintian patchelf qemu-aarch64-static systemd-nspawn; then
  echo 'This needs root on amd64, and: apt install iproute2 debootstrap lintian patchelf qemu-user-static libstdc++6-arm64-cross libatomic1-arm64-cross systemd-container' >&2
  exit 2
fi
deb=$PWD/.artifacts/lattice_$(node -p 'require("./package.json").version.replace("-", "~")')
work=$(mktemp -d /var/tmp/lattice-deb.XXXXXX)
trap 'if grep -F "$work" /proc/mounts; then echo "Kept $work, which has mounts." >&2; else rm -rf --one-file-system "$work"; fi' EXIT

new_root() {
  if [ ! -e "$base" ]; then
    unshare --mount --pid --fork debootstrap --variant=minbase --include=libatomic1,systemd,dbus,sudo,curl,adduser,ca-certificates,rclone,openssh-client \
      bookworm "$work/base" http://deb.debian.org/debian >"$work/log" || { tail "$work/log"; exit 1; }
    mkdir -p "$(dirname "$base")"
    mv "$work/base" "$base"
  fi
  root=$work/$step
  cp -a "$base" "$root"
  cp -r test/package/deb "$root/check"
  cp test/compatibility/releases/0.3.0/{serve.tar.gz,data.tar.gz,site.backup} "$root/check"
}

container() {
  timeout 20m systemd-nspawn --quiet --register=no --keep-unit --link-journal=no --console=pipe --directory "$root" "$@" </dev/null
}

step_build() { npm run --silent package:deb; }

step_lintian() { lintian --allow-root --display-level '>=error' --fail-on error "$deb"_{amd64,arm64}.deb; }

# Runs the step's scenario under systemd. Any arguments are further files for /check.
boot() {
  new_root
  cp "${deb}_amd64.deb" "$root/check/lattice.deb"
  [ $# = 0 ] || cp -r "$@" "$root/check"
  add_service "bash /check/$step.sh"
  container --private-network --boot -- --unit=check.service || true
  cat "$root/check/log"
  [ -e "$root/check/passed" ]
}

add_service() {
  cat >"$root/etc/systemd/system/check.service" <<UNIT
[Unit]
Wants=multi-user.target
After=multi-user.target
SuccessAction=poweroff
FailureAction=poweroff
[Service]
ExecStart=/bin/bash -c '$1 >/check/log 2>&1 && touch /check/passed'
UNIT
}

step_systemd() { boot; }

# Builds the latest release's package from the git history, with that release's own scripts and libraries.
build_release() {
  [ ! -e "$work/OLD.deb" ] || return 0
  echo "import { RELEASES } from '$PWD/test/compatibility/releases.ts'; console.log(Object.values(RELEASES).at(-1))" >"$work/commit.mjs"
  mkdir "$work/release"
  git archive "$(node "$work/commit.mjs")" | tar -xC "$work/release"
  (cd "$work/release" && npm ci --silent --ignore-scripts --prefer-offline && npm run --silent package:deb -- amd64)
  mv "$work"/release/.artifacts/*.deb "$work/OLD.deb"
}

step_downgrade() {
  build_release
  boot "$work/OLD.deb" docs/upgrade.md
}

step_deploy() {
  build_release
  boot "$work/OLD.deb" node_modules/ms docs/writing-a-device.md
}

# Boots a copy of an image that fleet.sh wrote, until that script ends.
boot_pi() {
  local step=$1 image=$2 hierarchy
  new_root
  # The package supplies the libraries of a Node.js that came from Debian.
  dpkg-deb --fsys-tarfile "${deb}_amd64.deb" | tar -xC "$root" ./usr/lib/lattice
  cp -r "$work/shared/$image" "$root/boot/firmware"
  systemd-id128 new >"$root/etc/machine-id"
  add_service "bash /check/fleet-pi.sh $step"
  # Each systemd needs control groups of its own.
  for hierarchy in $(hierarchies); do
    mkdir "$hierarchy/$network-$step"
    echo $BASHPID >"$hierarchy/$network-$step/cgroup.procs"
  done
  container "${on_network[@]}" --boot -- --unit=check.service || true
}

hierarchies() { awk '$3 == "cgroup2" || $4 ~ /name=systemd/ { print $2 }' /proc/mounts; }

# The site and its Pis are separate containers in one network namespace. The site asks for each Pi on a pipe.
step_fleet() {
  local network=${work##*/} pi image
  local on_network=(--network-namespace-path "/run/netns/$network" --bind "$work/shared:/shared")
  new_root
  cp "${deb}_amd64.deb" "$root/check/lattice.deb"
  mkdir "$work/shared"
  mkfifo "$work/shared/boot"
  ip netns add "$network"
  ip -n "$network" link set lo up
  {
    if container "${on_network[@]}" --as-pid2 bash /check/fleet.sh; then touch "$work/passed"; fi
    touch "$work/shared/ended"
    echo end >"$work/shared/boot"
  } &
  while read -r pi image && [ "$pi" != end ]; do boot_pi "$pi" "$image" & done <>"$work/shared/boot"
  wait
  ip netns delete "$network"
  find $(hierarchies) -depth -type d -path "*/$network-*" -delete
  [ -e "$work/passed" ]
}

step_pi() { boot; }

step_chroot() {
  new_root
  cp "${deb}_amd64.deb" "$root/check/lattice.deb"
  container --private-network --as-pid2 bash /check/chroot.sh
}

step_arm64() {
  new_root
  cp "${deb}_arm64.deb" "$root/check/lattice.deb"
  cp "$(command -v qemu-aarch64-static)" "$root/usr/bin"
  container --private-network --as-pid2 --bind-ro $arm_libraries bash /check/arm64.sh
}

# This machine's Node.js 26 and npm stand in for the base image. As in `docker build`, only the RUN lines have the network.
step_docker() {
  new_root
  echo 'console.log(require("path").resolve(process.execPath, "../.."))' >"$work/prefix.cjs"
  local image=(--as-pid2 --bind-ro "$(node "$work/prefix.cjs"):/opt/node" --setenv PATH=/opt/node/bin:/usr/sbin:/usr/bin)
  # conda-forge's Node.js would look for this file in its original folder.
  image+=(--setenv OPENSSL_CONF=/dev/null)
  mkdir "$root/source"
  tar -c --anchored --exclude-from <(sed 's,^,./,' .dockerignore) . | tar -xC "$root/source"
  cp Dockerfile "$root/check"
  cp "${NODE_EXTRA_CA_CERTS:-/etc/ssl/certs/ca-certificates.crt}" "$root/check/ca.pem"
  container "${image[@]}" --bind-ro /etc/hosts --setenv NODE_EXTRA_CA_CERTS=/check/ca.pem --chdir /source \
    --bind "$(npm config get cache):/root/.npm" --setenv npm_config_prefer_offline=true --setenv npm_config_audit=false \
    bash -ec "useradd -m node; $(sed -n 's/^RUN \(.*\)/\1 || exit/p' Dockerfile); rm -r /source" >"$work/log" 2>&1 || { tail -30 "$work/log"; exit 1; }
  container "${image[@]}" --private-network --user node --chdir /data bash /check/docker.sh
}

for step in ${*:-build lintian systemd downgrade pi deploy fleet chroot arm64 docker}; do
  echo "== $step"
  "step_$step"
  echo "== $step passed ($SECONDS s so far)"
done
