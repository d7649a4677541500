import { parseDocument, Scalar, stringify } from 'yaml';
import type { FirstBootFiles, ReadBootFile } from './first-boots.ts';
import type { NodeIdentity } from './identity.ts';
import type { Wifi } from './wifi.ts';

/** The groups of Raspberry Pi OS's first user. */
const GROUPS = 'users,adm,dialout,audio,netdev,video,plugdev,games,input,gpio,spi,i2c,render,sudo';

/** The files of cloud-init's NoCloud source (docs.cloud-init.io): `user-data`, `meta-data` and a netplan `network-config`. */
export function cloudInitFiles(identity: NodeIdentity, read: ReadBootFile): FirstBootFiles {
  const { node, instance, wifi } = identity;
  const wasFlashed = read('cmdline.txt')?.includes('ds=nocloud;i=lattice-');
  const users = usersOf(identity) ?? (wasFlashed ? parseDocument(read('user-data') ?? '').toJS()?.users : undefined);
  // Enables SSH with systemctl, since cloud-init ignores the `enable_ssh` key.
  const enableSsh = users === undefined ? '' : 'systemctl enable --now --no-block ssh; ';
  const register = `[ -f $d/lattice/install.sh ] || continue; ${enableSsh}exec sh $d/lattice/install.sh register`;
  const userData = {
    hostname: node,
    manage_etc_hosts: true,
    ssh_pwauth: false,
    users,
    // Uses `bootcmd`, since `runcmd` would wait for multi-user.target, which the user-name dialog (userconfig.service) blocks. It
    // runs early in every boot, and does nothing once the installer has removed itself.
    bootcmd: [['sh', '-c', `for d in /boot/firmware /boot; do ${register}; done`]],
  };
  const files: Record<string, string> = {
    'user-data': `#cloud-config\n${yaml11(userData)}`,
    'meta-data': yaml11({ 'instance-id': instance, 'local-hostname': node }),
  };
  if (wifi !== undefined) files['network-config'] = networkConfig(wifi);
  else if (wasFlashed && read('network-config') === undefined) {
    // Disables network setup; for a new instance id, cloud-init would replace the installed configuration with its fallback.
    files['network-config'] = yaml11({ network: { config: 'disabled' } });
  }
  // With the instance id on the command line, cloud-init need not reread the card on later boots.
  return { files, parameters: [`ds=nocloud;i=${instance}`] };
}

function usersOf({ user, sshKeys }: NodeIdentity): object[] | undefined {
  if (sshKeys.length === 0) return undefined;
  const account = { name: user, groups: GROUPS, shell: '/bin/bash', lock_passwd: true };
  return [{ ...account, sudo: 'ALL=(ALL) NOPASSWD:ALL', ssh_authorized_keys: sshKeys }];
}

function networkConfig({ ssid, psk, country, isWpa3, isHidden }: Wifi): string {
  const login = isWpa3 ? { auth: { 'key-management': 'sae', password: psk } } : { password: psk };
  const accessPoints = new Map([
    [Object.assign(new Scalar(ssid), { type: Scalar.QUOTE_DOUBLE }), { ...login, hidden: isHidden }],
  ]);
  return yaml11({
    network: {
      version: 2,
      ethernets: { eth0: { dhcp4: true, optional: true } },
      wifis: { wlan0: { dhcp4: true, optional: true, 'regulatory-domain': country, 'access-points': accessPoints } },
    },
  });
}

/**
 * Serializes with every string quoted: cloud-init reads YAML 1.1, where a plain `NO` is false, `12:30` a number and U+2028 a line
 * break.
 */
function yaml11(value: object): string {
  return stringify(value, { lineWidth: 0, defaultStringType: 'QUOTE_DOUBLE', defaultKeyType: 'PLAIN' }).replace(
    /[\x7f-\x9f\u2028\u2029\ufeff\ufffe\uffff]/g,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}
