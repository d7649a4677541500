import { pbkdf2Sync } from 'node:crypto';
import { LatticeError } from '../../../core/errors/index.ts';

export interface Wifi {
  ssid: string;
  /** 64 hexadecimal digits. */
  psk: string;
  /** ISO 3166, two letters: which channels are allowed. */
  country: string;
}

/**
 * The key that a network's name and passphrase give, IEEE 802.11i, annex H.4: what lies on a card opens this network and tells
 * nobody the passphrase. A key of 64 hexadecimal digits is taken as it is. Throws USAGE.
 */
export function pskOf(ssid: string, passphrase: string): string {
  if (/^[0-9a-f]{64}$/i.test(passphrase)) return passphrase.toLowerCase();
  if (!/^[\x20-\x7e]{8,63}$/.test(passphrase)) {
    throw new LatticeError('USAGE', 'The Wi-Fi passphrase must be 8 to 63 printable ASCII characters.');
  }
  return pbkdf2Sync(passphrase, ssid, 4_096, 32, 'sha1').toString('hex');
}
