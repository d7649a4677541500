import { z } from 'zod';
import {
  type AccountDirectory,
  derivedPassword,
  equalSecrets,
  generatePassword,
  issuerOf,
  issuerSchema,
  isVoid,
  tokenIdOf,
} from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { type Clock, HOUR_MS } from '../../../core/base/time/index.ts';
import type { Revocable } from '../../../core/operations/tokens.ts';
import type { ReadOptions } from '../../cluster/coordination/index.ts';
import type { Collection, Declaration } from '../../collections/index.ts';

const VALID_MS = HOUR_MS;

const schema = issuerSchema.extend({
  /** Keyed with the site key, so a rotation of that key voids the token. */
  hash: z.string(),
  expiresMs: z.number(),
  /** The login's revocations when the token was issued. Any further one voids it, whatever the clocks say. */
  revocations: z.string(),
  sensors: z.array(z.string()).optional(),
  isUsed: z.boolean().optional(),
});
type Token = z.output<typeof schema>;

/** At most one for each login, under the login's name, which a rename does not change. */
export const INSTALL_TOKENS: Declaration<Token> = {
  name: 'install token',
  prefix: 'lattice/install-tokens/v1/',
  schema,
  grantsAccess: true,
  // It may have been used after the backup.
  restored: () => undefined,
};

/** `find` and `redeem` throw TOKEN_INVALID, TOKEN_USED and TOKEN_EXPIRED. */
export function installTokens(records: Collection<Token>, clock: Clock, siteKey: string) {
  const hashOf = (login: string, token: string): string =>
    derivedPassword(siteKey, 'device', `install/${login}/${token}`);
  const revocationsOf = (login: string, accounts: AccountDirectory): string =>
    [accounts.records.get(login)?.issuedSince, accounts.lockOuts.get(login)].join();
  // A clock that was set far back must not extend a token's life.
  const isExpired = ({ expiresMs }: Token): boolean =>
    clock.wallMs() >= expiresMs || clock.wallMs() < expiresMs - 2 * VALID_MS;
  const faultOf = (known: Token, login: string, accounts: AccountDirectory): LatticeError | undefined => {
    if (known.isUsed) return new LatticeError('TOKEN_USED', 'This line was already used.');
    if (isExpired(known)) return new LatticeError('TOKEN_EXPIRED', 'This line has expired.');
    if (isVoid(known, known.expiresMs - VALID_MS, { keys: { siteKey }, directory: accounts }))
      return new LatticeError('TOKEN_INVALID', "The account of this line's author has changed.");
    if (known.revocations === revocationsOf(login, accounts) && !accounts.users.has(login)) return undefined;
    return new LatticeError('TOKEN_INVALID', `${login} has since been removed, locked out or given a new password.`);
  };
  const checked = (known: Token | undefined, login: string, token: string, accounts: AccountDirectory): Token => {
    if (known === undefined || !equalSecrets(known.hash, hashOf(login, token)))
      throw new LatticeError('TOKEN_INVALID', 'This line is mistyped or out of date.');
    const fault = faultOf(known, login, accounts);
    if (fault) throw fault;
    return known;
  };
  return {
    async create(login: string, sensors: string[] | undefined, by: string, accounts: AccountDirectory) {
      for (const [id, each] of (await records.read()).records)
        if (isExpired(each)) await records.change(id, undefined, (now) => (now && !isExpired(now) ? now : undefined));
      const [token, expiresMs] = [generatePassword(), Math.round(clock.wallMs()) + VALID_MS];
      const record = { hash: hashOf(login, token), expiresMs, revocations: revocationsOf(login, accounts), sensors };
      const issuer = issuerOf(by, { keys: { siteKey }, directory: accounts });
      await records.change(login, undefined, () => ({ ...record, ...issuer }));
      return { token, expiresMs };
    },
    async list(read: ReadOptions, accounts: AccountDirectory): Promise<Revocable[]> {
      const open = [...(await records.read(read)).records].filter(([login, each]) => !faultOf(each, login, accounts));
      return open.map(([login, { hash, by, expiresMs }]) => ({
        id: tokenIdOf(hash),
        kind: 'install',
        subject: login,
        by,
        expiresMs,
        revoke: () =>
          records.change(login, undefined, (known) => {
            if (known?.hash === hash && !known.isUsed) return undefined;
            throw new LatticeError('USAGE', 'This line has just been used or replaced.');
          }),
      }));
    },
    /** Voids a line from before the given lock-out, which would otherwise work again once that is lifted. It began at `atMs`. */
    voidBefore: (login: string, lockOut: number, atMs = Number.POSITIVE_INFINITY) =>
      records.change(login, undefined, (known) =>
        !known || known.revocations.endsWith(`,${lockOut}`) || known.expiresMs - VALID_MS > atMs
          ? known
          : { ...known, revocations: 'locked out' },
      ),
    /** Also true for a used or an expired line, until that is deleted. */
    has: async (login: string): Promise<boolean> => (await records.get(login)) !== undefined,
    find: async (login: string, token: string, accounts: AccountDirectory): Promise<Token> =>
      checked(await records.get(login), login, token, accounts),
    /** Succeeds once in the whole site, since it is a compare-and-swap. */
    redeem: (login: string, token: string, accounts: AccountDirectory): Promise<Token> =>
      records.change(login, undefined, (known) => ({ ...checked(known, login, token, accounts), isUsed: true })),
  };
}
