import {
  derivedPassword,
  equalSecrets,
  generatePassword,
  issuedPassword,
  issuerOf,
  isVoid,
  tokenIdOf,
} from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { DAY_MS } from '../../../core/base/time/index.ts';
import type { Revocable } from '../../../core/operations/tokens.ts';
import type { Act } from '../../cluster/audit-log/index.ts';
import type { ReadOptions } from '../../cluster/coordination/index.ts';
import { recordIn } from '../../collections/index.ts';
import type { Needs } from '../../wiring/index.ts';
import { FLEET_TOKENS, type FleetToken, PI_REQUESTS, type PiRequest } from './collection.ts';

/*
 * A token only admits a request to the waiting list. The request belongs to a secret that the Pi made itself, so the password goes to
 * the Pi that was approved, and not to another holder of the image who claims its serial number.
 */

/** How long a token's requests outlast its expiry. */
const KEPT_MS = 30 * DAY_MS;
const UNKNOWN = 'The site does not know the enrolment token. A new site key or a restore voids it.';

type NewToken = Pick<FleetToken, 'fleet' | 'devicesMax' | 'location'> & { ttlMs: number };
export type Waiting = PiRequest & { id: string; token: FleetToken };

const refused = (reason: string): LatticeError => new LatticeError('ENROLMENT_REFUSED', reason);
const isUndecided = ({ issue, isRejected }: PiRequest): boolean => issue === undefined && !isRejected;
const notWaiting = (id: string): LatticeError =>
  new LatticeError('ACCOUNT_NOT_FOUND', `No Pi waits with the id ${id}.`);

export function enrolments(site: Needs<'collections' | 'authority'>) {
  const { collections, clock, config } = site;
  const [tokens, requests] = [collections.of(FLEET_TOKENS), collections.of(PI_REQUESTS)];
  const hashOf = (text: string): string => derivedPassword(config.siteKey, 'device', `enrolment/${text}`);
  const isOld = ({ expiresMs }: FleetToken): boolean => clock.wallMs() >= expiresMs + KEPT_MS;
  /** Why the token's waiting Pis can no longer be approved. */
  const whyEnded = (token: FleetToken): string | undefined => {
    if (token.isRevoked) return 'The enrolment token was revoked.';
    if (isVoid(token, token.createdMs, site.authority))
      return "The account of the enrolment token's issuer has changed.";
    return isOld(token) ? 'The enrolment token has expired.' : undefined;
  };
  /** Why the token admits no further Pi. A clock that was set far back must not extend its life. */
  const whyClosed = ({ createdMs, expiresMs, used, devicesMax }: FleetToken): string | undefined => {
    if (clock.wallMs() >= expiresMs || clock.wallMs() < createdMs - DAY_MS) return 'The enrolment token has expired.';
    return used >= devicesMax ? `The enrolment token is used up: its limit is ${devicesMax}.` : undefined;
  };
  const waiting = async (read?: ReadOptions): Promise<Waiting[]> => {
    const live = new Map([...(await tokens.read(read)).records].filter(([, token]) => !whyEnded(token)));
    return [...(live.size > 0 ? (await requests.read(read)).records : [])].flatMap(([id, request]) => {
      const token = live.get(request.tokenId);
      return token && isUndecided(request) ? { ...request, id, token } : [];
    });
  };
  const deleteOld = async (): Promise<void> => {
    const old = [...(await tokens.read()).records].flatMap(([id, token]) => (isOld(token) ? id : []));
    for (const [id, { tokenId }] of old.length > 0 ? (await requests.read()).records : [])
      if (old.includes(tokenId)) await requests.change(id, undefined, () => undefined);
    for (const id of old) await tokens.change(id, undefined, () => undefined);
  };
  return {
    waiting,
    async create({ ttlMs, ...given }: NewToken, by: string, { act, details }: Act) {
      await deleteOld();
      const [token, createdMs] = [generatePassword(), Math.round(clock.wallMs())];
      const [hash, expiresMs] = [hashOf(token), createdMs + ttlMs];
      const id = tokenIdOf(hash);
      const record = { ...given, ...issuerOf(by, site.authority), hash, createdMs, expiresMs, used: 0 };
      const audited = { ...details, id, fleet: given.fleet, devicesMax: given.devicesMax, expiresMs };
      await tokens.change(id, { act, details: audited }, () => record);
      return { id, token, expiresMs };
    },
    /** Includes a closed token while Pis wait under it, since revoking it dismisses them. */
    async list(read: ReadOptions): Promise<Revocable[]> {
      const awaited = new Set((await waiting(read)).map(({ tokenId }) => tokenId));
      return [...(await tokens.read(read)).records]
        .filter(([id, token]) => awaited.has(id) || !(whyEnded(token) ?? whyClosed(token)))
        .map(([id, { fleet, used, devicesMax, by, expiresMs }]) => ({
          id,
          kind: 'enrolment',
          subject: `${fleet}: ${used} of ${devicesMax} used`,
          by,
          expiresMs,
          revoke: () => tokens.change(id, undefined, (known) => known && { ...known, isRevoked: true }),
        }));
    },
    /** A Pi's first request takes one of the token's places, in the transaction that stores it. Throws ENROLMENT_REFUSED. */
    ask(given: { token: string; serial: string; secret: string }, address: string, act: string) {
      const [tokenHash, hash] = [hashOf(given.token), hashOf(`${given.serial}/${given.secret}`)];
      const [tokenId, id, login] = [tokenIdOf(tokenHash), tokenIdOf(hash), `pi-${given.serial}`];
      return requests.transact(async (draft, entryOf) => {
        const known = await draft.get(id);
        if (known && (known.isRejected || !equalSecrets(known.hash, hash)))
          throw refused('An operator rejected this Pi.');
        if (known?.issue !== undefined) return { id, password: issuedPassword(config.siteKey, login, known.issue) };
        const key = FLEET_TOKENS.prefix + tokenId;
        const token = recordIn(FLEET_TOKENS, (await entryOf(key))?.value);
        if (token === undefined || !equalSecrets(token.hash, tokenHash)) throw refused(UNKNOWN);
        const reason = whyEnded(token) ?? (known ? undefined : whyClosed(token));
        if (reason !== undefined) throw refused(reason);
        if (known) return { id };
        draft.set(id, { hash, tokenId, login, address, sinceMs: Math.round(clock.wallMs()) });
        draft.writes.push({ op: 'put', key, value: JSON.stringify({ ...token, used: token.used + 1 }) });
        draft.act = { act, details: { id, device: login, fleet: token.fleet, token: tokenId, from: address } };
        return { id };
      });
    },
    /** Throws ACCOUNT_NOT_FOUND, as `decide` does. */
    async find(id: string): Promise<Waiting> {
      const request = await requests.get(id);
      const token = request && isUndecided(request) ? await tokens.get(request.tokenId) : undefined;
      if (!request || !token || whyEnded(token)) throw notWaiting(id);
      return { ...request, id, token };
    },
    /** Of two simultaneous approvals the later one counts, since it has revoked the password of the other. */
    decide: (id: string, decision: { issue: number } | { isRejected: true }, act?: Act) =>
      requests.change(id, act, (known) => {
        const isLater = 'issue' in decision && decision.issue >= (known?.issue ?? Number.POSITIVE_INFINITY);
        if (known && (isUndecided(known) || isLater)) return { ...known, ...decision };
        throw notWaiting(id);
      }),
  };
}
