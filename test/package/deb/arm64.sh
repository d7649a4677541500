# The arm64 package's files under qemu-user. This skips the launcher, whose exec would need a binfmt handler on the host.
. /check/common.sh || exit
dpkg-deb --fsys-tarfile /check/lattice.deb | tar -xC / ./usr
# A Raspberry Pi 4 has this CPU. The default one has pointer authentication, which is slow to emulate.
node() { qemu-aarch64-static -cpu cortex-a72 -L /usr/aarch64-linux-gnu /usr/lib/lattice/node/bin/node "$@"; }
lattice() { node /usr/lib/lattice/dist/lattice.js "$@"; }
lattice serve >/tmp/banner &
eventually grep 'Lattice is running' /tmp/banner
store_reading
ok "stores a reading on $(node -p '`Node.js ${process.version} for ${process.arch}`')"
