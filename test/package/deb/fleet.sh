# The site of a fleet, without systemd. Each Pi is another container, which check.sh boots on request; see fleet-pi.sh.
. /check/common.sh || exit
lattice() { command lattice "$@" --data /srv/site; }
flash() {
  mkdir "/shared/$1"
  echo 'console=tty1 rootwait resize' >"/shared/$1/cmdline.txt"
  echo arm_64bit=1 >"/shared/$1/config.txt"
  lattice flash "/shared/$1" --fleet "$1" --max-devices 2 --broker mqtts://127.0.0.1:1883
}
boot() { echo "$1 $2" >/shared/boot; }
shows() { cat /shared/*.log; says "$2" cat "/shared/$1.status"; }
name_of() { grep -oE 'pi-[0-9a-f]+' "/shared/$1.status"; }
submit() {
  echo "$2" >"/shared/$1.reading"
  eventually not test -e "/shared/$1.reading"
}

install_deb
lattice serve &
eventually lattice status
# The containers are x86-64, so this machine's Node.js stands in for the download of the one for arm64.
node=/usr/lib/lattice/node/bin/node
export XDG_CACHE_HOME=/tmp/cache
mkdir -p $XDG_CACHE_HOME/lattice
gzip -1 <$node >"$XDG_CACHE_HOME/lattice/node-$(grep -rhoPm1 'NODE_VERSION = "\K[^"]+' /usr/lib/lattice/dist/chunks)-linux-arm64.gz"

flash greenhouse
not grep -E '^(device|username|password|siteKey):' /shared/greenhouse/lattice/shim.yaml
boot one greenhouse
boot two greenhouse
for pi in one two; do eventually shows $pi 'Waiting for approval'; done
submit one level=11.125
submit two level=22.375
not says pi- lattice device list
lattice device approve "$(name_of one)" --name gh-1 --location North
lattice device approve "$(name_of two)" --name gh-2 --location South
eventually says '11\.125' lattice data export --device gh-1
eventually says '22\.375' lattice data export --device gh-2
not says '22\.375' lattice data export --device gh-1
says 'gh-2.*South' lattice device list
ok 'two Pis from one image become two devices, with the readings from before their approval'

boot three greenhouse
eventually shows three 'used up'
flash barn
lattice token revoke "$(lattice token list | awk '/barn/ { print $1 }')"
boot four barn
eventually shows four revoked
says '"waiting":\[\]' lattice device waiting --json
lattice device call gh-1 ping
ok 'an exhausted and a revoked token enrol none'
