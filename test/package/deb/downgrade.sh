# Upgrades the latest release's package, and goes back with the commands that docs/upgrade.md prints.
. /check/common.sh || exit
cd /check || exit
echo 'APT::Get::Assume-Yes "true";' >/etc/apt/apt.conf.d/yes
lattice() { sudo lattice "$@"; }
# manual STEP...: runs the first command of each of these numbered steps.
manual() {
  local step command
  for step; do
    command=$(sed -n '/^### With the Debian package/,/^### With npm/p' upgrade.md | grep -oP "^$step\. [^\`]*(\`\.\w+\`[^\`]*)?\`\Ksudo [^\`]+")
    bash -exc "${command//BACKUP/$backup}"
  done
}
# The readings, the devices, the alert rules, the login and the version.
site() {
  lattice data export --device probe
  lattice device list | awk '{ print $1 }'
  lattice alert list | awk '{ print $1 }'
  lattice serve | grep Password
  lattice --version
}
has_old_site() { site | diff /tmp/site -; }
stores() {
  lattice pub mesh/v1/home/probe/state "{\"temperature\":$1}"
  eventually says "$1" lattice data export --device probe
}
# upgrade KIND TEMPERATURE: upgrades, finds the backup of that kind, and adds a reading and a device that going back must lose.
upgrade() {
  install_deb
  backup=$(ls -d /var/backups/lattice/upgrades/*."$1")
  lattice serve
  eventually has_reading
  [ "$(lattice --version)" != "$old" ]
  stores "$2"
  lattice device add later
}
is_back() {
  systemctl is-active lattice
  eventually has_old_site
  stores "$1"
  eventually lattice status
  not says . find "$data" ! -user lattice
}

install_deb ./OLD.deb
old=$(lattice --version)
store_reading
lattice alert add thaw --when 'temperature > 90'
site >/tmp/site

upgrade snapshot 22.125
manual 1 2 4 5 6
is_back 23.125
ok "upgrades a running $old, and goes back to it from the snapshot"

rm -r "$data.upgraded"
site >/tmp/site
systemctl stop lattice
upgrade tar 24.125
manual 1 2 3 4 6
is_back 25.125
ok "upgrades a stopped $old, and goes back to it from the copy of its folder"
