import { z } from 'zod';
import type { Failover } from '../mqtt/server/index.ts';
import type { ClaimRequest } from '../session-migration/index.ts';
import { ClaimLog } from './claim-log.ts';
import { type Handovers, handoverName, openHandovers } from './handovers.ts';
import { isUserKey } from './notes.ts';
import { type FailoverParts, livePeers } from './parts.ts';
import { Rejoin } from './rejoin.ts';
import { Requests } from './requests.ts';
import { StandIn, standbyFor } from './stand-in.ts';
import { Undelivered } from './undelivered.ts';

const findSchema = z.object({ key: z.string(), silent: z.array(z.string()) });

/** Keeps sessions and wills through the loss of their broker, with `ack: replicated`. See docs/design/replication.md. */
export class SessionFailover implements Failover {
  readonly #parts: FailoverParts;
  readonly #claims = new ClaimLog();
  readonly #handovers: Handovers;
  readonly #standIn: StandIn;
  readonly #find: (to: string, request: z.infer<typeof findSchema>) => Promise<boolean>;
  readonly rejoin: Rejoin;

  constructor(parts: FailoverParts) {
    const requests = new Requests(parts);
    this.#parts = parts;
    this.#handovers = openHandovers(parts);
    this.#standIn = new StandIn(parts, this.#claims, this.#handovers, new Undelivered(parts, requests));
    this.rejoin = new Rejoin(parts, this.#claims, this.#handovers);
    this.#find = requests.define('find', findSchema, async ({ key, silent }) => {
      return (await this.#standIn.willAdopt(key, silent)) || parts.store.state.sessions.has(key);
    });
    parts.roaming.failover = this;
    parts.offline.holdWill = (key, publish) =>
      isUserKey(key) && !parts.stopped.aborted ? this.rejoin.hold(key, publish) : publish();
  }

  claimed(key: string, broker: string, isClean: boolean): void {
    if (!isUserKey(key)) return;
    this.#claims.note(key, broker, this.#parts.store.hlc.now(), isClean);
    this.#standIn.settle(key);
  }

  async admit({ clientId: key, isClean }: ClaimRequest, isHeld: boolean, silent: string[]): Promise<boolean> {
    const { store, port } = this.#parts;
    if (!isUserKey(key)) return false;
    if (!isClean && store.state.sessions.has(key)) await this.rejoin.rejoined();
    if (!isClean && this.isAdopting(key)) await this.#standIn.beforeResume(key);
    this.claimed(key, port.brokerId, isClean);
    if (isClean || isHeld || store.state.sessions.has(key)) return !isClean && this.isAdopting(key);
    const asked = [port.brokerId, ...livePeers(this.#parts).filter((id) => !silent.includes(id))];
    return (await Promise.all(asked.map((id) => this.#find(id, { key, silent }).catch(() => false)))).includes(true);
  }

  connected(key: string): void {
    this.rejoin.reconnected(key);
  }

  isAdopting(key: string): boolean {
    return standbyFor(this.#parts.store.state.sessions.get(key)).length > 0;
  }

  isObsolete(key: string, broker: string): boolean {
    return this.#handovers.get(handoverName(broker, key))?.hasSessionMoved === true;
  }
}
