import { inSlices } from '../../../../core/base/structures/index.ts';
import { shardOf } from '../../../../core/protocol/index.ts';
import type { Watcher } from '../evaluation/watcher.ts';
import type { Parts } from './engine-inputs.ts';
import { INTERVAL_MS } from './loops.ts';

/** A device that reports within this time needs no check, and may be sending a backlog. */
const QUIET_MS = 60_000;
/** Leaves time for several hand-overs in a row. */
const QUIET_MS_MAX = 900_000;

/**
 * A shard's last owner may have crashed before its report reached the KV store, and a gateway without a quorum may have acted on outdated
 * alerts. So after either, the owner compares the alerts with the stored values of the devices that have been quiet since.
 */
export class Takeover {
  readonly #options: Parts & { watcher: Watcher };
  /** By shard, the monotonic time since which it has been current here, until it is checked. */
  readonly #gainedMs = new Map<number, number>();
  #shards: readonly number[] = [];

  constructor(options: Parts & { watcher: Watcher }) {
    this.#options = options;
  }

  /** Call with the shards that this gateway has evaluated up to the present. */
  note(shards: readonly number[]): void {
    const { clock, reports } = this.#options;
    if (reports.fresh().some(({ role }) => role === 'alone')) this.#shards = [];
    for (const shard of this.#gainedMs.keys()) if (!shards.includes(shard)) this.#gainedMs.delete(shard);
    for (const shard of shards) if (!this.#shards.includes(shard)) this.#gainedMs.set(shard, clock.monotonicMs());
    this.#shards = shards;
  }

  start(): void {
    const { loops, role, mirror } = this.#options;
    const isNeeded = (): boolean => this.#gainedMs.size > 0 && mirror.rules.size > 0 && !role.isAlone;
    loops.every(INTERVAL_MS.probe, isNeeded, () => this.#check());
  }

  async #check(): Promise<void> {
    const { site, clock, devices, names, entryOf, mirror, watcher } = this.#options;
    const due = new Map([...this.#gainedMs].filter(([, sinceMs]) => clock.monotonicMs() - sinceMs >= QUIET_MS));
    for (const shard of due.keys()) this.#gainedMs.delete(shard);
    for await (const slice of inSlices(due.size > 0 ? devices.lastSeen(site) : []))
      for (const [device, seenMs] of slice) {
        const quietMs = clock.wallMs() - seenMs;
        if (quietMs < QUIET_MS || quietMs >= QUIET_MS_MAX || !due.has(shardOf(site, names.ownName(device)))) continue;
        const entry = names.moveSince(device, seenMs) || mirror.away.has(device) ? undefined : entryOf(device);
        if (entry !== undefined) for (const rule of mirror.rules.values()) watcher.seed(rule, entry, 'review');
      }
  }
}
