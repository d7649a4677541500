import { BOOT_FILES } from './pi-image.ts';

export const HASH = '$y$j9T$salt$h.a/sh';
export const PSK = '0123456789abcdef'.repeat(4);
export const KEY = 'ssh-ed25519 AAAAann ann@laptop';
const CUSTOM = '/usr/lib/raspberrypi-sys-mods/imager_custom';
const RUN = ' systemd.run=/boot/firstrun.sh systemd.run_success_action=reboot systemd.unit=kernel-command-line.target';

const SCRIPT = `#!/bin/bash
set +e
   ${CUSTOM} set_hostname old
   ${CUSTOM} enable_ssh -k '${KEY}'
   /usr/lib/userconf-pi/userconf 'ann' '${HASH}'
if true; then
   ${CUSTOM} set_wlan  -h 'Ann'"'"'s net' '${PSK}' 'NO'
else
cat <<'END'
\tssid="Ann's net"
END
fi
   ${CUSTOM} set_timezone 'Europe/Oslo'
rm -f /boot/firstrun.sh
sed -i 's| systemd.run.*||g' /boot/cmdline.txt
exit 0
`;
const userData = (account: string) => `#cloud-config
hostname: old
timezone: Europe/Oslo
apt:
  conf: |
    Acquire {
    };
${account}
  lock_passwd: false
  passwd: "${HASH}"
  ssh_authorized_keys:
    - "${KEY}"
  sudo: null
ssh_pwauth: true
runcmd:
  - [ chmod, '0440', /etc/example ]
`;
const WIFIS = `wifis:
  renderer: networkd
  wlan0:
    access-points:
      "Ann's net":
        hidden: true
        password: "${PSK}"
`;
const TOML = `config_version = "1.0"

[system]
hostname = "old"

[user]
name = "ann"
password = "${HASH}"
groups = ["sudo"]

[ssh]
enabled = true
password_authentication = true
authorized_keys = [
  "${KEY}",
]

[wlan]
ssid = "Ann's net"
password = "${PSK}"

[locale]
timezone = "Europe/Oslo"
`;
const withScript = (files: Record<string, string>) => ({
  ...files,
  'cmdline.txt': `${files['cmdline.txt']?.trim()}${RUN}`,
  'firstrun.sh': SCRIPT,
});

/** Boot partitions with one user, key and network, in the shapes that Raspberry Pi Imager 1.8 and 2.0 write, and in custom.toml. */
export const IMAGER_CARDS = {
  'firstrun.sh': withScript(BOOT_FILES.firstrun),
  'firstrun.sh beside cloud-init': withScript(BOOT_FILES['cloud-init']),
  'cloud-init with users': {
    ...BOOT_FILES['cloud-init'],
    'user-data': userData('users:\n- name: ann'),
    'network-config': `version: 2\n${WIFIS}`,
  },
  'cloud-init with user': {
    ...BOOT_FILES['cloud-init'],
    'user-data': userData('user:\n  name: ann'),
    'network-config': `network:\n  version: 2\n  ethernets:\n    eth0:\n      dhcp6: true\n${WIFIS.replace(/^(?=.)/gm, '  ')}`,
  },
  'rpi-preseed.toml': { ...BOOT_FILES['rpi-preseed'], 'rpi-preseed.toml': TOML },
  'custom.toml': { ...BOOT_FILES.firstrun, 'custom.toml': TOML },
};
