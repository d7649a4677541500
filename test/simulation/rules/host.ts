import { LatticeError } from '../../../core/base/errors/index.ts';
import type { Random } from '../../../core/base/random/index.ts';
import { type Clock, delay } from '../../../core/base/time/index.ts';
import type { Coordinator, ReadOptions } from '../../../gateway/cluster/coordination/index.ts';
import type { Transport } from '../../../gateway/cluster/transport/index.ts';
import type { Freshness } from '../../../gateway/devices/live-state/freshness.ts';
import type { DeviceEntry } from '../../../gateway/devices/registry/index.ts';
import type { Move } from '../../../gateway/edits/index.ts';
import type { ProbeState } from '../../../gateway/features/alerts/core/index.ts';
import type { Reporting } from '../../../gateway/features/alerts/no-data/reporting-log.ts';
import type { Device } from './scenario.ts';

export const SITE = 'chain';
const POLL_MS = 100;
const SLOW_EVERY = 7;

export interface Reading {
  device: Pick<Device, 'name' | 'shard' | 'intervalMs'> & { kind: string };
  metrics: Record<string, number | boolean>;
  takenMs: number;
  receivedMs: number;
}

/** The simulated surroundings of one boot of a gateway. After a crash, its timers, requests and frames go nowhere. */
export interface Host {
  name: string;
  clock: Clock;
  random: Random;
  coordinator: Coordinator;
  transport: Pick<Transport, 'send' | 'onFrame' | 'onPeerUp' | 'isUp' | 'peers'>;
  /** The live state and the files survive a crash. */
  state: LiveState;
  disk: Map<string, string>;
  onLeadership(listener: (token: number | undefined) => void): () => void;
  onMembers(listener: (names: string[]) => void): () => void;
  status(): { currentShards: number[]; upMs: number; lastRanMs: number | undefined };
  /** The readings that any gateway has ingested from a device, under its own name. */
  stored(device: string): Reading[];
  owns(shard: number): boolean;
  publish(payload: string): void;
  command(plug: string, isOn: boolean): void;
  onError(line: string): void;
}

interface Leaves {
  entry: DeviceEntry;
  freshness: Freshness;
  reporting: Reporting;
  probes: Record<string, ProbeState>;
}
export type Write = { atMs: number } & (
  | { leaf: keyof Leaves; device: string; value: unknown; version: number }
  | { move: Move }
);

/** One gateway's replica of the live state and the edit log: last-writer-wins registers, fed from the site's log of all writes. */
export class LiveState {
  moves: Move[] = [];
  readonly #log: Write[];
  readonly #clock: Clock;
  readonly #leaves = { entry: new Map(), freshness: new Map(), reporting: new Map(), probes: new Map() };
  #pulled = 0;

  constructor(log: Write[], clock: Clock) {
    [this.#log, this.#clock] = [log, clock];
  }

  get<Leaf extends keyof Leaves>(leaf: Leaf, device: string): Leaves[Leaf] | undefined {
    return this.#leaves[leaf].get(device)?.value;
  }

  set(leaf: keyof Leaves, device: string, value: unknown): void {
    if (value === this.get(leaf, device)) return;
    // As in the CRDT, a removal covers only the writes that this gateway has seen.
    const version = value === undefined ? this.#leaves[leaf].get(device).version + 0.5 : this.#log.length + 1;
    this.#log.push({ atMs: this.#clock.wallMs(), leaf, device, value, version });
    this.#leaves[leaf].set(device, { version, value });
  }

  devices(): string[] {
    return [...this.#leaves.entry.keys()].filter((device) => this.get('entry', device));
  }

  copy(from: string, to: string): void {
    for (const leaf of ['freshness', 'reporting', 'probes'] as const) this.set(leaf, to, this.get(leaf, from));
    this.set('entry', to, { ...this.get('entry', from), device: to });
  }

  clear(device: string): void {
    for (const leaf of ['entry', 'freshness', 'reporting', 'probes'] as const) this.set(leaf, device, undefined);
  }

  addMove(move: Move): void {
    this.#log.push({ atMs: move.atMs, move });
    this.moves = [...this.moves, move];
  }

  /** Applies the writes that were made up to `untilMs`. */
  pull(untilMs: number): void {
    for (let write = this.#log[this.#pulled]; write && write.atMs <= untilMs; write = this.#log[this.#pulled]) {
      this.#pulled++;
      if ('move' in write) this.moves = [...new Set([...this.moves, write.move])];
      else if (write.version > (this.#leaves[write.leaf].get(write.device)?.version ?? 0))
        this.#leaves[write.leaf].set(write.device, write);
    }
  }
}

/** A gateway's client of the KV store. Without a quorum, requests wait and time out, watches are silent, and local reads are stale. */
export function clientOf(store: Coordinator, clock: Clock, link: { isUp(): boolean; revision(): number }): Coordinator {
  const reach = async ({ timeoutMs = 5_000, signal }: ReadOptions = {}): Promise<void> => {
    for (let waitedMs = 0; !link.isUp() && !signal?.aborted; waitedMs += POLL_MS) {
      if (waitedMs >= timeoutMs) throw new LatticeError('COORDINATION_TIMEOUT', 'No quorum.');
      await delay(clock, POLL_MS, signal);
    }
  };
  let transactions = 0;
  const client: Partial<Coordinator> = {
    get: async (key, options) => (await client.range!({ key }, options)).keyValues[0],
    async range(range, options) {
      if (options?.consistency !== 'serializable') await reach(options);
      else if (link.revision() === 0) throw new LatticeError('COORDINATION_UNAVAILABLE', 'No local copy.');
      return store.range(range, link.isUp() ? options : { ...options, revision: link.revision() });
    },
    put: (key, value, options) => reach(options).then(() => store.put(key, value, options)),
    async transaction(transaction, options) {
      // A slow round trip leaves room for a crash between a decision and its commit.
      if (++transactions % SLOW_EVERY === 0) await delay(clock, 1);
      await reach(options);
      return store.transaction(transaction, options);
    },
    async *watch(range, options) {
      for await (const batch of store.watch(range, options)) {
        if (!link.isUp()) await reach({ ...options, timeoutMs: Infinity });
        yield batch;
      }
    },
  };
  return client as Coordinator;
}
