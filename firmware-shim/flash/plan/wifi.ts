import { pbkdf2Sync } from 'node:crypto';
import { LatticeError } from '../../../core/base/errors/index.ts';

export interface Wifi {
  ssid: string;
  /** The WPA2 pre-shared key, as 64 hexadecimal digits; with `isWpa3`, the passphrase. */
  psk: string;
  isWpa3?: boolean;
  isHidden?: boolean | undefined;
  /** ISO 3166 alpha-2; selects the allowed channels. */
  country: string;
}

/**
 * Derives the WPA key (IEEE 802.11i, annex H.4), so that the card does not reveal the passphrase. A 64-digit hex key passes
 * through. Throws USAGE.
 */
export function pskOf(ssid: string, passphrase: string): string {
  if (/^[0-9a-f]{64}$/i.test(passphrase)) return passphrase.toLowerCase();
  if (!/^[\x20-\x7e]{8,63}$/.test(passphrase)) {
    throw new LatticeError('USAGE', 'The Wi-Fi passphrase must be 8 to 63 printable ASCII characters.');
  }
  return pbkdf2Sync(passphrase, ssid, 4_096, 32, 'sha1').toString('hex');
}

/** WPA3 (SAE) authenticates with the passphrase itself, and cannot use a derived key. Throws USAGE. */
export function saePasswordOf(passphrase: string): string {
  if (/^[\x20-\x7e]{8,63}$/.test(passphrase)) return passphrase;
  throw new LatticeError(
    'USAGE',
    'WPA3 needs the passphrase, of 8 to 63 printable ASCII characters, not a derived key.',
  );
}

/** Escapes a passphrase that imager_custom or rpi-preseed copies into a NetworkManager keyfile. */
export function keyfileValue(text: string): string {
  return text.replaceAll('\\', '\\\\').replace(/^ | $/g, '\\s');
}

/**
 * imager_custom and rpi-preseed copy an SSID unescaped into a NetworkManager keyfile, where backslashes, semicolons and outer
 * spaces are syntax; imager_custom also takes `-h` for an option. Such an SSID has to be passed as bytes.
 */
export function isKeyfileSafe(ssid: string): boolean {
  return !/[\\;]|^[-\s]|\s$/.test(ssid);
}

/** Normalizes a country code. The Pi keeps its radio off for an unassigned one, such as UK. Throws USAGE. */
export function countryOf(text = ''): string {
  const code = text.toUpperCase();
  const regions = new Intl.DisplayNames('en', { type: 'region', fallback: 'none' });
  // Excludes the groups (EU, UN) and placeholders (ZZ) in Unicode's list of regions.
  const isRegion = /^(?!EU|EZ|UN|QO|XA|XB|ZZ)[A-Z]{2}$/.test(code) && regions.of(code) !== undefined;
  if (isRegion && new Intl.Locale(`und-${code}`).region === code) return code;
  const given = text === '' ? '' : `, not "${text}"`;
  throw new LatticeError(
    'USAGE',
    `Wi-Fi needs --wifi-country, a two-letter ISO 3166 code such as DE, GB or US${given}.`,
  );
}
