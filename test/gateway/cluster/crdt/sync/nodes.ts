import { seededRandom } from '../../../../../core/base/random/index.ts';
import type { Delta, State } from '../../../../../gateway/cluster/crdt/core/index.ts';
import {
  decodeMessage,
  encodeMessage,
  SYNC_DEFAULTS,
  type SyncEffect,
  type SyncEvent,
  type SyncMessage,
  SyncNode,
} from '../../../../../gateway/cluster/crdt/sync/index.ts';
import { replicaNamed } from '../replicas.ts';

export interface Options {
  acceptsTimestamp?: (stampMs: number, peer: string) => boolean;
  isAgreed?: (replica: string) => boolean;
  state?: State;
}

/** Sync nodes whose messages wait in a list until delivered. Disk writes complete immediately, except on slow disks. */
export class Nodes {
  readonly nodes = new Map<string, SyncNode>();
  readonly states = new Map<string, State>();
  readonly effects: SyncEffect[] = [];
  /** The deltas that each node has persisted. */
  readonly logs = new Map<string, Delta[]>();
  /** Nodes whose writes complete only when the test says so. */
  readonly slowDisks = new Set<string>();
  sent: { from: string; to: string; message: SyncMessage }[] = [];
  nowMs = 0;
  readonly #clock = { ms: 1_000 };

  add(name: string, { acceptsTimestamp = () => true, isAgreed = () => true, state }: Options = {}): State {
    const own = state ?? replicaNamed(name, this.#clock);
    const node = new SyncNode(
      { ...SYNC_DEFAULTS, site: 'site', name },
      { state: own, random: seededRandom(name), acceptsTimestamp, isAgreed, newReplica: () => `site/${name}~2` },
      own.vector(),
    );
    this.nodes.set(name, node);
    this.states.set(name, own);
    return own;
  }

  /** Connects all nodes in a full mesh. */
  connect(): void {
    const names = [...this.nodes.keys()];
    for (const name of names) {
      const others = names.filter((other) => other !== name);
      this.step(name, { type: 'peers', peers: others, required: others });
    }
  }

  step(name: string, event: SyncEvent): void {
    for (const effect of (this.nodes.get(name) as SyncNode).step(event, this.nowMs)) {
      this.effects.push(effect);
      if (effect.type === 'send') {
        // Round-trip through the codec, as on the wire.
        this.sent.push({ from: name, to: effect.to, message: decodeMessage(encodeMessage(effect.message)) });
      } else if (effect.type === 'persist') {
        this.logs.set(name, [...(this.logs.get(name) ?? []), effect.delta]);
        if (!this.slowDisks.has(name)) this.step(name, { type: 'persisted' });
      } else if (effect.type === 'continue') this.step(name, { type: 'continue' });
    }
  }

  deliver(): void {
    const { sent } = this;
    this.sent = [];
    for (const { from, to, message } of sent) if (this.nodes.has(to)) this.step(to, { type: 'message', from, message });
  }

  /** Runs enough rounds for all nodes to converge. */
  settle(rounds = 12): void {
    for (let round = 0; round < rounds; round++) {
      this.nowMs += 1_500;
      for (const name of this.nodes.keys()) {
        this.step(name, { type: 'flush' });
        this.step(name, { type: 'tick' });
      }
      for (let hop = 0; hop < 6; hop++) {
        this.deliver();
        for (const name of this.nodes.keys()) this.step(name, { type: 'flush' });
      }
    }
  }

  of(type: SyncEffect['type']): SyncEffect[] {
    return this.effects.filter((effect) => effect.type === type);
  }
}
