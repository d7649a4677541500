import { z } from 'zod';
import type { Failover } from '../mqtt/server/index.ts';
import { standbyFor } from '../persistence/state/index.ts';
import { type ClaimRequest, isUserKey } from '../session-migration/index.ts';
import { ClaimLog } from './claim-log.ts';
import { type Handover, type Handovers, handoverName, openHandovers } from './handovers.ts';
import { type FailoverParts, livePeers } from './parts.ts';
import type { Rejoin } from './rejoin.ts';
import { Requests } from './requests.ts';
import { StandIn } from './stand-in.ts';
import { Undelivered } from './undelivered.ts';

const findSchema = z.object({ key: z.string(), silent: z.array(z.string()) });

/** Keeps sessions and wills through the loss of their broker, with `ack: replicated`. See docs/design/replication.md. */
export class SessionFailover implements Failover {
  readonly #parts: FailoverParts;
  readonly #claims = new ClaimLog();
  readonly #handovers: Handovers;
  readonly #standIn: StandIn;
  readonly #find: (to: string, request: z.infer<typeof findSchema>) => Promise<boolean>;
  readonly #rejoin: Rejoin;

  constructor(parts: FailoverParts, rejoin: Rejoin) {
    const requests = new Requests(parts, 'failover', (from) => parts.peers.has(from));
    this.#parts = parts;
    this.#handovers = openHandovers(parts);
    this.#standIn = new StandIn(parts, this.#claims, this.#handovers, new Undelivered(parts, requests));
    this.#rejoin = rejoin;
    rejoin.afterCatchUp = () => this.#obey();
    this.#handovers.onSet((name) => name.startsWith(`${parts.port.brokerId}/`) && queueMicrotask(() => rejoin.run()));
    this.#find = requests.define('find', findSchema, async ({ key, silent }) => {
      return (await this.#standIn.willAdopt(key, silent)) || parts.store.state.sessions.has(key);
    });
    parts.roaming.failover = this;
  }

  claimed(key: string, broker: string, isClean: boolean): void {
    if (!isUserKey(key)) return;
    this.#claims.note(key, broker, this.#parts.store.hlc.now(), isClean);
    this.#standIn.settle(key);
  }

  async admit({ clientId: key, isClean }: ClaimRequest, isHeld: boolean, silent: string[]): Promise<boolean> {
    const { store, port, federation } = this.#parts;
    if (!isUserKey(key)) return false;
    if (!isClean && store.state.sessions.has(key)) await this.#rejoin.rejoined();
    if (!isClean && this.isAdopting(key)) await this.#standIn.beforeResume(key);
    this.claimed(key, port.brokerId, isClean);
    if (isClean || isHeld || store.state.sessions.has(key)) return !isClean && this.isAdopting(key);
    // If several brokers have not answered, one may be lost, and another only slow, with the one copy that has the session.
    const isOneMissing = silent.length + federation.unreachable().length <= 1;
    const asked = [port.brokerId, ...livePeers(this.#parts).filter((id) => !(isOneMissing && silent.includes(id)))];
    const findAt = async (id: string): Promise<true> => (await this.#find(id, { key, silent })) || Promise.reject();
    return Promise.any(asked.map(findAt)).catch(() => false);
  }

  isAdopting(key: string): boolean {
    return standbyFor(this.#parts.store.state.sessions.get(key)).length > 0;
  }

  isObsolete(key: string, broker: string): boolean {
    return this.#handovers.get(handoverName(broker, key))?.hasSessionMoved === true;
  }

  /** Whether the client has been online here since the will that a stand-in has published. Its own will is then still needed. */
  #isOutdated({ key, published }: Handover): boolean {
    const { store, roaming } = this.#parts;
    const will = store.state.wills.get(key);
    if (published === undefined || will === undefined) return false;
    if ((will.claimMs ?? 0) > published.claimMs && !roaming.isClaimed(key)) return true;
    // A connected client must announce itself again, unless its retained message has beaten the will.
    const [last] = will.retain ? store.state.retainedFor(will.topic) : [];
    return last?.retained.publisher === key && last.retained.stampMs > published.stampMs;
  }

  /** Carries out the handovers that the peers wrote while they took this broker for lost. */
  async #obey(): Promise<void> {
    const { store, port, server, offline, roaming, log } = this.#parts;
    const obeyed = this.#handovers.list(`${port.brokerId}/+`).map(async ([name, handover]) => {
      const { key, stampMs, hasSessionMoved, adoptedUntil } = handover;
      if (this.#claims.at(key, port.brokerId) < stampMs && !this.#isOutdated(handover)) {
        // A client that is still connected reconnects, and so announces itself again after its will.
        server.evict(key, 'Another broker has taken over this connection.');
        offline.discardWill(key);
        this.#rejoin.discard(key);
        if (store.state.wills.has(key)) store.commit({ kind: 'willGone', clientId: key }).catch(() => {});
        if (hasSessionMoved) await offline.end(key);
        // Later messages and changes exist only here, so the rest of the session is merged like any other copy.
        else if (adoptedUntil !== undefined) {
          await roaming.sessions.forgetBelow(key, adoptedUntil);
          // So is a session on standby that holds shared messages. Dropping it would pass them on, although they were adopted too.
          const session = store.state.sessions.get(key);
          if ([...(session?.queue.deliveries() ?? [])].some(({ share }) => share !== undefined))
            for (const from of standbyFor(session)) await roaming.endAdoption(key, from);
        }
        if (hasSessionMoved || adoptedUntil !== undefined)
          log.info({ clientId: key }, 'persistent session given up; another broker has adopted it');
      }
      await this.#handovers.set(name, undefined);
    });
    await Promise.all(obeyed);
  }
}
