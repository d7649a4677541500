import type { z } from 'zod';
import { isVoid } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { serial } from '../../../core/base/structures/index.ts';
import type { Greeting } from '../../../core/hub/handshake.ts';
import { idOf } from '../../../core/hub/token.ts';
import { HUB_KEYS, HUB_MEMBERS } from '../../../core/operations/hub.ts';
import { auditLogOf } from '../../api/index.ts';
import type { Act } from '../../cluster/audit-log/index.ts';
import { type Followed, follow } from '../../cluster/coordination/index.ts';
import { recordIn } from '../../collections/index.ts';
import type { Needs } from '../../wiring/index.ts';
import { MEMBERS } from './collection.ts';

const FLUSH_TIMEOUT_MS = 10_000;
export type Member = z.infer<typeof MEMBERS.schema>;

const placeOf = (name: string, id: string, mark: 'key' | 'revoked') => ({
  collection: HUB_MEMBERS,
  key: name,
  leaf: `=${mark}-${id}`,
});

type Given = Needs<'admin' | 'collections' | 'currentAuthority' | 'state'>;

/**
 * The invited sites, with one KV entry each. The use of an invitation token and the revocation of a site are also recorded in the CRDT
 * state, which overrides the KV entry, so that restoring etcd or ZooKeeper from a snapshot undoes neither.
 */
export class Members {
  readonly #site: Given;
  readonly #records = new Map<string, Member>();
  #isCurrent = false;
  readonly #inTurn = serial();

  constructor(site: Given) {
    this.#site = site;
  }

  /** Resolves when the members are loaded, or the signal aborts. */
  follow(signal: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const apply = ({ records, changed }: Followed, isCurrent: boolean): void => {
        this.#isCurrent = isCurrent;
        for (const key of changed)
          this.#set(key.slice(HUB_KEYS.members.length), recordIn(MEMBERS, records.get(key)?.value));
        resolve();
      };
      void follow({ ...this.#log, log: this.#site.log }, { prefix: HUB_KEYS.members }, signal, {
        unloaded: 'wait',
        saved: (keys) => apply(keys, false),
        current: (keys) => apply(keys, true),
      }).then(resolve);
    });
  }

  get(name: string): Member | undefined {
    return this.#marked(this.#records.get(name));
  }

  list(): Member[] {
    return [...this.#records.keys()].map((name) => this.get(name) as Member);
  }

  /** Authenticates a site and returns its record. Throws unless it presents its registered public key or an unused invitation token. */
  check({ hello, publicKey }: Greeting, member = this.get(hello.name)): Member {
    const { name, id, secret = '' } = hello;
    if (this.#markOf(name, id, 'revoked') || (member?.id === id && member.state === 'revoked'))
      throw new LatticeError('HUB_REVOKED', `The hub has revoked the access of ${name}.`);
    if (member?.id === id && member.publicKey === publicKey) return member;
    if (member?.id !== id || idOf(secret) !== id) {
      if (!this.#isCurrent) throw new LatticeError('HUB_UNREACHABLE', 'The hub has not loaded its sites yet.');
      throw new LatticeError('HUB_REFUSED', `The hub does not know ${name}; it may have been restored from a backup.`);
    }
    if (member.state !== 'invited') throw new LatticeError('HUB_REFUSED', 'This token has already been used.');
    if (this.#site.clock.wallMs() > member.expiresMs) throw new LatticeError('HUB_REFUSED', 'This token has expired.');
    return member;
  }

  /** Registers the sender's public key for its site name, and marks the site as connected, so that its invitation cannot be used again. */
  async enrol(greeting: Greeting): Promise<Member> {
    const { hello, publicKey } = greeting;
    const invited = this.check(greeting);
    if (isVoid(invited, invited.invitedMs, await this.#site.currentAuthority()))
      throw new LatticeError(
        'HUB_REFUSED',
        "This token is void: its issuer's account or the hub's site key has changed.",
      );
    return this.change(hello.name, { act: 'hub.enrol', details: { publicKey } }, (old) => ({
      connectedMs: Math.round(this.#site.clock.wallMs()),
      ...this.check(greeting, old),
      state: 'connected',
      publicKey,
    }));
  }

  /** Replaces a site's record with the result of `next(old)`, and appends an audit entry in the same commit. */
  async change(name: string, { act, details }: Act, next: (old: Member | undefined) => Member): Promise<Member> {
    const commit = () =>
      this.#site.collections.of<Member>(MEMBERS).change(name, { act, details: { name, ...details } }, (old, draft) => {
        draft.writes.push({ op: 'put', key: HUB_KEYS.enabled, value: 'true' });
        return next(this.#marked(old));
      });
    // One at a time, since concurrent appends to the audit log would only make each other retry.
    const committed = this.#inTurn(commit);
    this.#set(name, await committed);
    await this.#site.state.shared.flushed(FLUSH_TIMEOUT_MS);
    return committed;
  }

  get #log() {
    return auditLogOf(this.#site.admin);
  }

  #set(name: string, member: Member | undefined): void {
    if (member === undefined) return void this.#records.delete(name);
    this.#records.set(name, member);
    const mark = (id: string, kind: 'key' | 'revoked', value: string | true): void => {
      if (!this.#markOf(name, id, kind)) this.#site.state.shared.write(placeOf(name, id, kind), value);
    };
    try {
      if (member.publicKey) mark(member.id, 'key', member.publicKey);
      if (member.state === 'revoked') mark(member.id, 'revoked', true);
      if (member.replaces) mark(member.replaces, 'revoked', true);
    } catch (err) {
      // The write fails if the shared CRDT state is at its size limit. Only log that, so that the other sites' records still load.
      this.#site.log.error({ site: name, err }, "failed to copy a site's record to the shared state");
    }
  }

  #markOf(...mark: Parameters<typeof placeOf>): unknown {
    return this.#site.state.shared.state.leaf(placeOf(...mark))?.value;
  }

  #marked(member: Member | undefined): Member | undefined {
    if (member === undefined) return undefined;
    if (this.#markOf(member.name, member.id, 'revoked')) return { ...member, state: 'revoked' };
    const publicKey = member.state === 'invited' && this.#markOf(member.name, member.id, 'key');
    return typeof publicKey === 'string' ? { ...member, state: 'connected', publicKey } : member;
  }
}
