import { LatticeError } from '../../../core/errors/index.ts';
import type { FirstBootFiles, ReadBootFile } from './first-boots.ts';
import type { NodeIdentity } from './identity.ts';
import { isKeyfileSafe, keyfileValue } from './wifi.ts';

/** imager_custom always writes `wpa-psk`. */
const USE_SAE =
  'sed -i s/^key-mgmt=wpa-psk/key-mgmt=sae/ /etc/NetworkManager/system-connections/preconfigured.nmconnection';

function shellQuoted(text: string): string {
  return `'${text.replaceAll("'", `'\\''`)}'`;
}

/**
 * `firstrun.sh`, which systemd runs once, early, through the kernel parameters below. Its commands come from Raspberry Pi OS's
 * raspberrypi-sys-mods and userconf-pi.
 */
export function firstRunFiles({ node, wifi, user, sshKeys }: NodeIdentity, read: ReadBootFile): FirstBootFiles {
  const custom = '/usr/lib/raspberrypi-sys-mods/imager_custom';
  const userconf = '/usr/lib/userconf-pi/userconf';
  // Detects images older than Debian 12, which brought an initramfs, NetworkManager and the mount point /boot/firmware.
  const isBeforeBookworm = read('issue.txt') !== undefined && !read('config.txt')?.includes('auto_initramfs');
  // Where the boot partition is mounted when firstrun.sh runs. The initramfs corrects /boot in cmdline.txt only for the next
  // boot, and only a new image, which has `init=`, reboots before the script runs.
  const mountPoint = isBeforeBookworm || /\binit=/.test(read('cmdline.txt') ?? '') ? '/boot' : '/boot/firmware';
  // A card that is reprovisioned before its first boot keeps the settings that it has yet to apply.
  const earlier = (read('firstrun.sh') ?? '').split('\n').map((line) => line.trim());
  const kept = (command: string): string[] => earlier.filter((line) => line.startsWith(`${command} `));
  const commands = [`${custom} set_hostname ${shellQuoted(node)}`];
  if (sshKeys.length === 0) commands.push(...kept(`${custom} enable_ssh`), ...kept(userconf));
  else {
    // Doubles backslashes, since imager_custom passes keys through dash's `echo`, which interprets them.
    const keys = sshKeys.map((key) => shellQuoted(key.replaceAll('\\', '\\\\')));
    // userconf cancels the user-name dialog. The account gets no password.
    commands.push(`${custom} enable_ssh -k ${keys.join(' ')}`, `${userconf} ${shellQuoted(user)} ''`);
  }
  if (wifi === undefined) commands.push(...kept(`${custom} set_wlan`), ...earlier.filter((line) => line === USE_SAE));
  else {
    const ssid = isBeforeBookworm || isKeyfileSafe(wifi.ssid) ? wifi.ssid : `${Buffer.from(wifi.ssid).join(';')};`;
    commands.push(
      `${custom} set_wlan ${wifi.isHidden ? '-h ' : ''}${[ssid, keyfileValue(wifi.psk), wifi.country].map(shellQuoted).join(' ')}`,
    );
    if (wifi.isWpa3 && isBeforeBookworm)
      throw new LatticeError('IMAGE_UNUSABLE', '--wifi-wpa3 needs Raspberry Pi OS 12 (Bookworm) or newer.');
    if (wifi.isWpa3) commands.push(USE_SAE);
  }
  // Wrapped in a function so that the shell parses it all first: the installer removes this file.
  const script = [
    '#!/bin/sh',
    'main() {',
    '  card=$(dirname -- "$0")',
    ...commands.map((command) => `  ${command}`),
    '  sh "$card/lattice/install.sh" register',
    `  sed -i 's| systemd\\.run[^ ]*||g; s| systemd\\.unit=[^ ]*||' "$card/cmdline.txt"`,
    '  exit 0',
    '}',
    'main',
    '',
  ];
  return {
    files: { 'firstrun.sh': script.join('\n') },
    parameters: [
      `systemd.run=${mountPoint}/firstrun.sh`,
      'systemd.run_success_action=reboot',
      'systemd.unit=kernel-command-line.target',
    ],
  };
}
