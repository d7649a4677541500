import { Document, isMap, isSeq, Scalar, type YAMLMap, type YAMLSeq } from 'yaml';
import { cardSettings, hasBooted, yamlOf } from './card-settings.ts';
import type { FirstBootFiles, ReadBootFile } from './first-boots.ts';
import type { NodeIdentity } from './identity.ts';
import type { Wifi } from './wifi.ts';

/** The groups of Raspberry Pi OS's first user. */
const GROUPS = 'users,adm,dialout,audio,netdev,video,plugdev,games,input,gpio,spi,i2c,render,sudo';
/** cloud-init ignores the `enable_ssh` key. */
const ENABLE_SSH = 'systemctl enable --now --no-block ssh; ';
const OUR_KEYS = ['hostname', 'manage_etc_hosts', 'ssh_pwauth', 'users', 'bootcmd'];
const REGISTER = 'exec sh $d/lattice/install.sh register';

/** The files of cloud-init's NoCloud source (docs.cloud-init.io): `user-data`, `meta-data` and a netplan `network-config`. */
export function cloudInitFiles(identity: NodeIdentity, read: ReadBootFile): FirstBootFiles {
  const { node, instance, wifi } = identity;
  const wasFlashed = read('cmdline.txt')?.includes('ds=nocloud;i=lattice-');
  const userData = yamlOf('user-data', read('user-data'));
  const merged =
    Object.keys(userData.toJS()).some((key) => !OUR_KEYS.includes(key)) || ownAccount(userData.contents)
      ? 'user-data'
      : undefined;
  const settings = Object.assign(userData.contents, { flow: false });
  settings.set('hostname', nodeOf(node));
  // `true` rewrites /etc/hosts at every boot, which would drop the host name that card/install.sh gives a fleet's Pi.
  settings.set('manage_etc_hosts', nodeOf(identity.enrolment ? 'localhost' : true));
  if (hasBooted(read)) keepLogins(settings);
  else addLogin(settings, identity, read);
  const enableSsh = identity.sshKeys.length > 0 || read('user-data')?.includes(ENABLE_SSH) ? ENABLE_SSH : '';
  const register = `[ -f $d/lattice/install.sh ] || continue; ${enableSsh}${REGISTER}`;
  // Uses `bootcmd`, since `runcmd` would wait for multi-user.target, which the user-name dialog (userconfig.service) blocks. It
  // runs early in every boot, and does nothing once the installer has removed itself.
  const commands = listIn(settings, 'bootcmd');
  commands.items = commands.items.filter((command) => !String(command).includes(REGISTER));
  commands.add(nodeOf(['sh', '-c', `for d in /boot/firmware /boot; do ${register}; done`]));
  const files: Record<string, string> = {
    'user-data': `#cloud-config\n${yaml11(userData)}`,
    'meta-data': yaml11({ 'instance-id': instance, 'local-hostname': node }),
  };
  if (wifi !== undefined) files['network-config'] = networkConfig(wifi, read);
  else if ((wasFlashed || hasBooted(read)) && read('network-config') === undefined) {
    // Disables network setup; for a new instance id, cloud-init would replace the installed configuration with its fallback.
    files['network-config'] = yaml11({ network: { config: 'disabled' } });
  }
  // With the instance id on the command line, cloud-init need not reread the card on later boots.
  return { files, merged, parameters: [`ds=nocloud;i=${instance}`] };
}

/** Whether an earlier flash created this account. */
const isOurs = (account: unknown): boolean => isMap(account) && account.get('groups') === GROUPS;

/** Imager writes `user` or `users`, depending on its version. */
function ownAccount(settings: YAMLMap): YAMLMap | undefined {
  const users = settings.get('users');
  return [settings.get('user'), ...(isSeq(users) ? users.items : [])].filter(isMap).find((account) => !isOurs(account));
}

/** A new instance id makes cloud-init set up accounts again. Without `users` that is the default one, which replaces the owner's. */
function keepLogins(settings: YAMLMap): void {
  if (ownAccount(settings)) return;
  for (const key of ['chpasswd', 'password', 'ssh_pwauth']) settings.delete(key);
  settings.set('users', nodeOf([]));
}

/** Gives the keys to the card's own user, or else to a new one that has no password. */
function addLogin(settings: YAMLMap, { user, sshKeys }: NodeIdentity, read: ReadBootFile): void {
  // Top-level keys go to the default user, whom a file such as userconf.txt renames.
  const isNamedElsewhere = cardSettings((path) => (path === 'user-data' ? '' : read(path))).user !== undefined;
  const account = ownAccount(settings) ?? (isNamedElsewhere ? settings : undefined);
  // Without a user, these are the image's defaults, such as Ubuntu's well-known password.
  if (!account) for (const key of ['chpasswd', 'password']) settings.delete(key);
  if (!account || (sshKeys.length > 0 && !settings.has('ssh_pwauth'))) settings.set('ssh_pwauth', nodeOf(false));
  if (sshKeys.length === 0) return;
  if (account) {
    const keys = listIn(account, 'ssh_authorized_keys');
    for (const key of sshKeys) if (!keys.toJSON().includes(key)) keys.add(nodeOf(key));
  } else {
    const created = { name: user, groups: GROUPS, shell: '/bin/bash', lock_passwd: true };
    settings.set('users', nodeOf([{ ...created, sudo: 'ALL=(ALL) NOPASSWD:ALL', ssh_authorized_keys: sshKeys }]));
  }
}

/** The list under `key`, which is created from a missing or single value. */
function listIn(map: YAMLMap, key: string): YAMLSeq {
  if (!isSeq(map.get(key))) map.set(key, nodeOf([map.get(key) || []].flat()));
  return map.get(key) as YAMLSeq;
}

function nodeOf(value: unknown): unknown {
  return yamlOf('', yaml11({ value })).get('value', true);
}

/** Replaces only the Wi-Fi part of the card's netplan file. */
function networkConfig({ ssid, psk, country, isWpa3, isHidden }: Wifi, read: ReadBootFile): string {
  const login = isWpa3 ? { auth: { 'key-management': 'sae', password: psk } } : { password: psk };
  const accessPoints = new Map([
    [Object.assign(new Scalar(ssid), { type: Scalar.QUOTE_DOUBLE }), { ...login, hidden: isHidden }],
  ]);
  const wifis = { wlan0: { dhcp4: true, optional: true, 'regulatory-domain': country, 'access-points': accessPoints } };
  const before = yamlOf('network-config', read('network-config'));
  const network = before.get('network') ?? before.contents;
  if (!isMap(network) || !network.has('ethernets'))
    return yaml11({ network: { version: 2, ethernets: { eth0: { dhcp4: true, optional: true } }, wifis } });
  network.set('wifis', nodeOf(wifis));
  return yaml11(before);
}

/**
 * Serializes with every new string quoted: cloud-init reads YAML 1.1, where a plain `NO` is false, `12:30` a number and U+2028 a line
 * break.
 */
function yaml11(value: object): string {
  const document = value instanceof Document ? value : new Document(value);
  return document
    .toString({ lineWidth: 0, defaultStringType: 'QUOTE_DOUBLE', defaultKeyType: 'PLAIN' })
    .replace(
      /[\x7f-\x9f\u2028\u2029\ufeff\ufffe\uffff]/g,
      (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
    );
}
