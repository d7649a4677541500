import { cardSettings } from './card-settings.ts';
import type { FirstBootFiles, ReadBootFile } from './first-boots.ts';
import type { NodeIdentity } from './identity.ts';
import { isKeyfileSafe, keyfileValue } from './wifi.ts';

/** A TOML 1.0 basic string: JSON's escapes, plus DEL. */
const quoted = (text: string): string => JSON.stringify(text).replaceAll('\x7f', '\\u007f');

/**
 * Adds to `rpi-preseed.toml`; see rpi-preseed(5). Each section ends with its only blank line, which the installer uses to delimit
 * the Wi-Fi section.
 */
export function preseedFiles({ node, wifi, user, sshKeys }: NodeIdentity, read: ReadBootFile): FirstBootFiles {
  const before = `${read('rpi-preseed.toml') ?? ''}\n`.replace(/^\s+/gm, '');
  const [head = '', ...parts] = before.split(/^\[ *([\w.-]+) *\].*\n/m);
  const sections = new Map([['', head]]);
  for (let at = 0; at < parts.length; at += 2) sections.set(parts[at] as string, parts[at + 1] as string);
  /** Sets a key. If it exists, `merge` gets the first line of its value. */
  const set = (section: string, key: string, value: string, merge = (_old: string): string => value): void => {
    const [text, line] = [sections.get(section) ?? '', new RegExp(`^${key}\\s*=\\s*(.*)`, 'm')];
    const changed = text.replace(line, (_line, old: string) => `${key} = ${merge(old)}`);
    sections.set(section, line.test(text) ? changed : `${text}${key} = ${value}\n`);
  };
  const keep = (old: string): string => old;
  const prepend = (section: string, key: string, item: string): void => {
    if (sections.get(section)?.replace(/^#.*/gm, '').includes(quoted(item))) return;
    set(section, key, `[${quoted(item)}]`, (old) => `[${quoted(item)}, ${old.slice(1)}`);
  };
  set('', 'config_version', '"1.0"', keep);
  set('system', 'hostname', quoted(node));
  if (sshKeys.length > 0) {
    if (cardSettings(read).user === undefined) {
      set('user', 'name', quoted(user));
      set('user', 'passwordless_sudo', 'true', keep);
    }
    set('ssh', 'enabled', 'true');
    set('ssh', 'password_authentication', 'false', keep);
    for (const key of sshKeys.toReversed()) prepend('ssh', 'authorized_keys', key);
  }
  if (wifi !== undefined) {
    sections.set('wlan', `ssid = ${quoted(wifi.ssid)}\npassword = ${quoted(keyfileValue(wifi.psk))}\n`);
    if (!isKeyfileSafe(wifi.ssid)) set('wlan', 'ssid_hex', quoted(Buffer.from(wifi.ssid).toString('hex')));
    if (wifi.isHidden) set('wlan', 'hidden', 'true');
    if (wifi.isWpa3) set('wlan', 'key_mgmt', '"sae"');
    else set('wlan', 'password_encrypted', 'true');
    set('wlan', 'country', quoted(wifi.country));
  }
  prepend('runcmd', 'early', 'sh /boot/firmware/lattice/install.sh register');
  set('runcmd', 'early_cmd_timeout', '30', keep);
  const text = [...sections].map(([name, lines]) => (name === '' ? lines : `[${name}]\n${lines}`)).join('\n');
  return {
    files: { 'rpi-preseed.toml': text },
    merged: parts.length > 0 ? 'rpi-preseed.toml' : undefined,
    parameters: [],
  };
}
