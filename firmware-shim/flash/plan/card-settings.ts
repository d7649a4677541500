import { type Document, isMap, parseDocument, type YAMLMap } from 'yaml';
import { LatticeError } from '../../../core/base/errors/index.ts';
import type { ReadBootFile } from './first-boots.ts';

/** What a boot partition already sets up. This is only a summary: the settings themselves stay in their files. */
export interface CardSettings {
  user: string | undefined;
  /** Public keys, in Base64. */
  sshKeys: string[];
  /** The SSID. */
  wifi: string | undefined;
}

/** Raspberry Pi Imager writes the first four. The others are written by hand, and `flash` never changes them. */
export const SETTINGS_FILES = [
  ...['firstrun.sh', 'user-data', 'network-config', 'rpi-preseed.toml'],
  ...['custom.toml', 'userconf.txt', 'userconf', 'wpa_supplicant.conf'],
];
/** A quoted or escaped part of a shell word or TOML string. */
const QUOTED = /'([^']*)'|"((?:[^"\\]|\\.)*)"|\\(.)/g;
const WORD = String.raw`((?:${QUOTED.source}|[^\s'"\\])+)`;
const unquoted = (word: string | undefined): string | undefined =>
  word?.replace(QUOTED, (_all, single, double, escaped) => single ?? escaped ?? double.replace(/\\(.)/g, '$1'));

/** Raspberry Pi OS removes the parameter that resizes the root partition at its first boot. */
export const awaitsFirstBoot = (read: ReadBootFile): boolean => /\b(init=|resize\b)/.test(read('cmdline.txt') ?? '');

/** Whether this is Raspberry Pi OS after its first boot. Its accounts are then the owner's, and the boot partition may not name them. */
export const hasBooted = (read: ReadBootFile): boolean => read('issue.txt') !== undefined && !awaitsFirstBoot(read);

/** Throws IMAGE_UNUSABLE. */
export function cardSettings(read: ReadBootFile): CardSettings {
  // Only the firstboot script applies custom.toml, and Debian 12, which brought the initramfs, ignores wpa_supplicant.conf.
  const isApplied = (path: string): boolean | undefined =>
    path === 'custom.toml'
      ? read('cmdline.txt')?.includes('/firstboot')
      : path !== 'wpa_supplicant.conf' || !read('config.txt')?.includes('auto_initramfs');
  const text = (...paths: string[]): string =>
    paths
      .filter(isApplied)
      .map((path) => read(path)?.replace(/^\s*#.*/gm, ''))
      .join('\n');
  const after = (pattern: string, ...paths: string[]): string | undefined =>
    unquoted(new RegExp(pattern + WORD, 'm').exec(text(...paths))?.[1]);
  const toml = (table: string, key: string): string | undefined =>
    after(String.raw`^\s*\[ *${table} *\](?:(?!^\s*\[)[^])*?^\s*${key}\s*=\s*`, 'rpi-preseed.toml', 'custom.toml');
  const { user, users } = yamlOf('user-data', read('user-data')).toJS();
  const network = yamlOf('network-config', read('network-config')).toJS();
  const radios = Object.values<{ 'access-points'?: object }>((network.network ?? network).wifis ?? {});
  return {
    user:
      [user, users].flat().find((account) => account?.name)?.name ??
      after(String.raw`^\s*/usr/lib/userconf-pi/userconf +`, 'firstrun.sh') ??
      after(String.raw`^\s*usermod -l +`, 'firstrun.sh') ??
      toml('user', 'name') ??
      /^([\w-]+):/m.exec(text('userconf.txt', 'userconf'))?.[1],
    sshKeys: [...new Set(text(...SETTINGS_FILES).match(/(?<=\b(?:ssh|ecdsa)-\S+ )AAAA[\w+/=]*/g))],
    wifi:
      radios.flatMap((radio) => Object.keys(radio?.['access-points'] ?? {}))[0] ??
      // The last call wins.
      after(' set_wlan (?![^]* set_wlan ) *(?:-[hp] +)*', 'firstrun.sh') ??
      toml('wlan', 'ssid(?:_hex)?') ??
      after(String.raw`^\s*ssid=`, 'firstrun.sh', 'wpa_supplicant.conf'),
  };
}

/** Parses a cloud-init file. Scalars stay text, so that they are written back as they were. Throws IMAGE_UNUSABLE. */
export function yamlOf(path: string, text = ''): Document<YAMLMap, false> {
  const body = /^\s*(?!---)[^#\s]/m.test(text) ? text.replace(/^#cloud-config.*/, '') : '{}';
  const document = parseDocument<YAMLMap, false>(body, { schema: 'failsafe', uniqueKeys: false });
  const [error] = document.errors;
  if (error === undefined && isMap(document.contents)) return document;
  // Omits the parser's message, which may quote a password.
  const fault = error === undefined ? 'is not a YAML mapping' : `has invalid YAML in line ${error.linePos?.[0].line}`;
  throw new LatticeError('IMAGE_UNUSABLE', `${path} ${fault}, so its settings cannot be kept. Correct or delete it.`);
}
