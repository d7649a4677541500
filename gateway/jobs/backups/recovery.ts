import { createHash, randomBytes } from 'node:crypto';
import { shellQuote } from '../../../core/base/command/shell-quote.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { EncryptionKey } from '../../../core/base/files/index.ts';
import { addressOf, type RemoteLogin } from '../../../core/operations/backup-remote.ts';
import type { RecoverySheet } from '../../../core/operations/backups.ts';

/** Crockford's Base32, which has no letters that look alike. A key is 140 random bits and 20 check bits. */
const ALPHABET = '0123456789ABCDEFGHJKMNPQRSTVWXYZ';
const DIGITS = { random: 28, check: 4 };

const digitsOf = (bytes: Buffer): string => Array.from(bytes, (byte) => ALPHABET[byte % 32]).join('');
const hashOf = (use: string, digits: string): Buffer =>
  createHash('sha256').update(`lattice/v1/recovery/${use}/${digits}`).digest();
const withCheck = (digits: string): string => digits + digitsOf(hashOf('check', digits)).slice(0, DIGITS.check);

export const newRecoveryKey = (bytes: Buffer = randomBytes(DIGITS.random)): string =>
  withCheck(digitsOf(bytes).slice(0, DIGITS.random)).replace(/.{4}\B/g, '$&-');

/**
 * A site's initial key for decrypting backups. It is derived from the site key instead of being random, so that backups downloaded before
 * the user first prints a recovery key can be opened with that printed key too.
 */
export const firstRecoveryKey = (siteKey: string): string => newRecoveryKey(hashOf('first', siteKey));

/** Accepts any case and spacing. Throws USAGE for a typing error. */
export function readRecoveryKey(typed: string): EncryptionKey {
  const digits = typed
    .toUpperCase()
    .replace(/[\s\p{Dash}\p{Cf}]/gu, '')
    .replaceAll('O', '0')
    .replace(/[IL]/g, '1');
  if (digits !== withCheck(digits.slice(0, DIGITS.random)))
    throw new LatticeError('USAGE', 'The recovery key has a typing error. It is 8 groups of 4 letters and digits.');
  return new EncryptionKey(hashOf('key', digits), 'the recovery sheet');
}

const FOLDER_STEPS = [
  "Install Lattice on the new machine, and mount the drive. Give it the old one's network address, so that devices reconnect.",
  'Open its console, choose to restore a backup, and enter the recovery key. Or run, with sudo if it is the Debian package: lattice restore FOLDER --recovery-key',
  'Log in with your old password.',
  'Unless this is a trial, resume the backups in the console, or run `lattice backups --resume`. This sheet stays valid.',
];

export const HOST_KEY_MARK = '?hostkey=';

/** One fingerprint over all keys in the known_hosts lines, since rclone may choose any. It omits the host's name, which may change. */
export function fingerprintOf(hostKeys: string): string {
  const keys = (hostKeys.match(/^[^#\n].*/gm) ?? []).map((line) => line.split(' ')[2]);
  return hashOf('host', [...new Set(keys)].sort().join()).toString('hex', 0, 10);
}

/** `login` is absent for backups in a folder. */
export function sheetOf(
  site: string,
  login: RemoteLogin | undefined,
  recoveryKey: string,
  hostKeys?: string,
): RecoverySheet {
  if (login === undefined) return { site, recoveryKey, steps: FOLDER_STEPS };
  const address = addressOf(login) + (hostKeys ? HOST_KEY_MARK + fingerprintOf(hostKeys) : '');
  const steps = [
    "Install Lattice and rclone on the new machine. Give it the old one's network address, so that devices reconnect.",
    `Open its console, choose to restore a backup, and enter the address, the password and the recovery key. Or run, with sudo if it is the Debian package: lattice restore ${shellQuote(address)}`,
    'Log in with your old password.',
    'Unless this is a trial, resume the backups in the console, or run `lattice backups --resume`. This sheet stays valid.',
  ];
  return { site, address, password: login.password, recoveryKey, steps };
}
