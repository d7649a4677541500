import { LatticeError } from '../../../core/base/errors/index.ts';
import { cardSettings, hasBooted } from './card-settings.ts';
import type { FirstBootFiles, ReadBootFile } from './first-boots.ts';
import type { NodeIdentity } from './identity.ts';
import { isKeyfileSafe, keyfileValue } from './wifi.ts';

/** imager_custom always writes `wpa-psk`. */
const USE_SAE =
  'sed -i s/^key-mgmt=wpa-psk/key-mgmt=sae/ /etc/NetworkManager/system-connections/preconfigured.nmconnection';

const MAIN = 'main() {\n  card=$(dirname -- "$0")';
const SHEBANG = '#!/bin/sh\n';

/**
 * Splits firstrun.sh into the card's own script, such as Imager's, and an earlier flash's commands. The former gets a subshell, so
 * that its `exit` ends only itself. Its clean-up is left to ours: the initramfs cuts the file at the line that removes it.
 */
function partsOf(script = ''): { own: string; earlier: string[] } {
  const [own = '', flashed] = script.split(MAIN);
  if (flashed !== undefined) return { own, earlier: flashed.split('\n').map((line) => line.trim()) };
  const shebang = /^#!.*\n/.exec(own.trimStart())?.[0] ?? SHEBANG;
  if (!/sh\b/.test(shebang))
    throw new LatticeError('IMAGE_UNUSABLE', 'firstrun.sh is not a shell script, so its settings cannot be kept.');
  const body = own.replace(shebang, '').replace(/\brm .*firstrun\.sh *$|\bsed .* systemd\..*cmdline\.txt *$/gm, ':');
  return { own: /^\s*[^#\s]/m.test(body) ? `${shebang}(\n${body}\n)\nset +e\n` : SHEBANG, earlier: [] };
}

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
  const { own, earlier } = partsOf(read('firstrun.sh'));
  const kept = (command: string): string[] => earlier.filter((line) => line.startsWith(`${command} `));
  const commands = [`${custom} set_hostname ${shellQuoted(node)}`];
  if (sshKeys.length === 0) commands.push(...kept(`${custom} enable_ssh`), ...(hasBooted(read) ? [] : kept(userconf)));
  else {
    // Doubles backslashes, since imager_custom passes keys through dash's `echo`, which interprets them.
    const keys = sshKeys.map((key) => shellQuoted(key.replaceAll('\\', '\\\\')));
    const allowsPasswords = / enable_ssh *$|^password_authentication *= *true/m.test(own + (read('custom.toml') ?? ''));
    commands.push(`${custom} enable_ssh ${allowsPasswords ? '' : '-k '}${keys.join(' ')}`);
    // userconf cancels the user-name dialog, and would rename the card's own user. The account gets no password.
    if (cardSettings((path) => (path === 'firstrun.sh' ? own : read(path))).user === undefined)
      commands.push(`${userconf} ${shellQuoted(user)} ''`);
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
    own + MAIN,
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
    merged: own === SHEBANG ? undefined : 'firstrun.sh',
    parameters: [
      `systemd.run=${mountPoint}/firstrun.sh`,
      'systemd.run_success_action=reboot',
      'systemd.unit=kernel-command-line.target',
    ],
  };
}
