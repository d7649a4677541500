import { hash, randomBytes } from 'node:crypto';
import { z } from 'zod';
import type { AccountDirectory } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import type { Collection, Declaration } from '../../collections/index.ts';

/** Crockford's base 32, which is made to be typed from paper. A code has 120 random bits. */
const ALPHABET = '0123456789ABCDEFGHJKMNPQRSTVWXYZ';
const CODE_LENGTH = 24;
const CLAIM_MS = 60_000;

const schema = z.object({
  hash: z.string(),
  /** A hash of the user's salted password hash. The code thus expires with any new password, even that of a later user of the same name. */
  credential: z.string(),
  createdMs: z.number(),
  claimedMs: z.number().optional(),
});
type RecoveryCode = z.output<typeof schema>;

export const RECOVERY_CODES: Declaration<RecoveryCode> = {
  name: 'recovery code',
  prefix: 'lattice/users/v1/recovery-codes/',
  schema,
  grantsAccess: true,
  // Drops recovery codes in a restore, since a code may have been used or replaced since the backup.
  restored: () => undefined,
};

const hashOf = (code: string): string =>
  hash('sha256', code.toUpperCase().replace(/\W/g, '').replaceAll('O', '0').replace(/[IL]/g, '1'));
const invalid = () => new LatticeError('ACCOUNT_NOT_FOUND', 'This recovery code is mistyped, or no longer valid.');

/** Each operator can have one code, which replaces their own password once. It does not expire. */
export function recoveryCodes(records: Collection<RecoveryCode>, clock: Clock, directory: AccountDirectory) {
  const credentialOf = (username: string): string | undefined => {
    const { role, passwordHash } = directory.users.get(username) ?? {};
    // Requires a password set in Lattice. An imported hash could be imported again after the user's removal, which would revive the code.
    const isOwn = passwordHash?.startsWith('scrypt$') && directory.records.get(username)?.['sso'] === undefined;
    return role === 'operator' && isOwn ? hash('sha256', String(passwordHash)) : undefined;
  };
  const valid = async () =>
    new Map([...(await records.read()).records].filter(([name, { credential }]) => credential === credentialOf(name)));
  return {
    /** The `credential` to store with a user's code; undefined for a user who cannot have a code. */
    credentialOf,
    /** Reads the codes that are still valid, by username. */
    valid,
    async create(username: string, credential: string): Promise<string> {
      const code = Array.from(randomBytes(CODE_LENGTH), (byte) => ALPHABET[byte % ALPHABET.length]).join('');
      const record = { hash: hashOf(code), credential, createdMs: Math.round(clock.wallMs()) };
      await records.change(username, undefined, () => record);
      return code.replace(/.{4}\B/g, '$&-');
    },
    remove: (username: string, code: string) =>
      records.change(username, undefined, (latest) => (latest?.hash === hashOf(code) ? undefined : latest)),
    /** Throws ACCOUNT_NOT_FOUND. */
    async userOf(code: string): Promise<string> {
      return [...(await valid())].find(([, each]) => each.hash === hashOf(code))?.[0] ?? Promise.reject(invalid());
    },
    /** Locks a code against concurrent use. The code stays valid until the new password is saved, so a power cut locks nobody out. */
    claim: (username: string, code: string) =>
      records.change(username, undefined, (latest) => {
        if (latest?.hash !== hashOf(code) || latest.credential !== credentialOf(username)) throw invalid();
        if (latest.claimedMs !== undefined && Math.abs(clock.wallMs() - latest.claimedMs) < CLAIM_MS)
          throw new LatticeError('REFUSED_FOR_SAFETY', 'This recovery code is being used. Try again in a minute.');
        return { ...latest, claimedMs: clock.wallMs() };
      }),
  };
}
