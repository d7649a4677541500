import type { FirstBootFiles } from './first-boots.ts';
import type { NodeIdentity } from './identity.ts';
import { isKeyfileSafe, keyfileValue } from './wifi.ts';

/** A TOML 1.0 basic string: JSON's escapes, plus DEL. */
const quoted = (text: string): string => JSON.stringify(text).replaceAll('\x7f', '\\u007f');

/**
 * `rpi-preseed.toml`; see rpi-preseed(5). Each section ends with a blank line, which the installer uses to delimit the Wi-Fi
 * section.
 */
export function preseedFiles({ node, wifi, user, sshKeys }: NodeIdentity): FirstBootFiles {
  const sections = [
    ['config_version = "1.0"'],
    ['[system]', `hostname = ${quoted(node)}`],
    ...(sshKeys.length === 0
      ? []
      : [
          ['[user]', `name = ${quoted(user)}`, 'passwordless_sudo = true'],
          [
            ...['[ssh]', 'enabled = true', 'password_authentication = false'],
            `authorized_keys = [${sshKeys.map(quoted).join(', ')}]`,
          ],
        ]),
    ...(wifi === undefined
      ? []
      : [
          [
            ...['[wlan]', `ssid = ${quoted(wifi.ssid)}`, `password = ${quoted(keyfileValue(wifi.psk))}`],
            ...(isKeyfileSafe(wifi.ssid) ? [] : [`ssid_hex = "${Buffer.from(wifi.ssid).toString('hex')}"`]),
            ...(wifi.isHidden ? ['hidden = true'] : []),
            ...[wifi.isWpa3 ? 'key_mgmt = "sae"' : 'password_encrypted = true', `country = ${quoted(wifi.country)}`],
          ],
        ]),
    ['[runcmd]', 'early = ["sh /boot/firmware/lattice/install.sh register"]', 'early_cmd_timeout = 30'],
  ];
  return { files: { 'rpi-preseed.toml': sections.map((lines) => `${lines.join('\n')}\n`).join('\n') }, parameters: [] };
}
