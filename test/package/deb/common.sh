# Shared by the scenarios, which check.sh runs inside a container. A scenario prints its commands' output only if it fails.
set -Eeuo pipefail
exec 3>&1 >/tmp/output 2>&1
trap '[ $BASH_SUBSHELL != 0 ] || { tail -40 /tmp/output; journalctl -qn 15 -u lattice; echo "FAILED near line $LINENO ${BASH_LINENO[*]} of $0: $BASH_COMMAND"; } >&3' ERR
export DEBIAN_FRONTEND=noninteractive
data=/var/lib/lattice

ok() { echo "ok: $*" >&3; }
# `set -e` ignores a plain `!`.
not() { ! "$@"; }
eventually() {
  local deadline=$((SECONDS + 600))
  until "$@"; do
    [ $SECONDS -lt $deadline ] || return 1
    sleep 1
  done
}
# says PATTERN COMMAND...: the command succeeds, and prints the pattern.
says() {
  local text code=0
  text=$("${@:2}" 2>&1) || code=$?
  echo "$text"
  [ $code = 0 ] && grep -qE -- "$1" <<<"$text"
}
install_deb() { apt-get install --yes --reinstall --allow-downgrades "${1:-/check/lattice.deb}"; }
has_reading() { says 'probe.*21\.625' lattice data export --device probe; }
store_reading() {
  lattice device add probe
  lattice pub mesh/v1/home/probe/state '{"temperature":21.625}'
  eventually has_reading
}
# restore_in_console DATA_FOLDER BACKUP [RECOVERY_KEY]: replaces the running, empty site, as the console's page does.
restore_in_console() {
  local password token api=http://127.0.0.1:8080/api
  password=$(sed -n 's/^  "password": "\(.*\)".*/\1/p' "$1/mesh.json")
  token=$(curl -fsu "operator:$password" $api/session | sed 's/.*"csrfToken":"\([^"]*\).*/\1/')
  curl --fail-with-body -su "operator:$password" -H "x-csrf-token: $token" $api/gateway/restore \
    --json '{"password":"'"$password"'","source":"'"$2"'","recoveryKey":"'"${3:-}"'","confirm":{"revokeSites":[],"disconnectHub":false}}'
}
