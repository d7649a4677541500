import type { StateStatus } from '../../../core/protocol/index.ts';
import type { GatewayRow, ReplicaRow } from './types.ts';

/** How long a write may be in flight. */
const GRACE_MS = 3_000;
const STALE_MS = 10_000;

type Sample = StateStatus & { atMs: number };

/**
 * Judges from polled version vectors whether the CRDT replicas have converged. Busy replicas are rarely equal at one instant, so a
 * replica counts as converged if it has every write that its peers had GRACE_MS earlier.
 */
export class Replicas {
  /** By gateway, newest first. */
  readonly #samples = new Map<string, Sample[]>();

  add(id: string, state: StateStatus | undefined, nowMs: number): void {
    this.#samples.set(id, state ? [{ ...state, atMs: nowMs }, ...this.#recent(id, nowMs)] : []);
  }

  rows(gateways: readonly GatewayRow[], nowMs: number): ReplicaRow[] {
    return gateways.map(({ id, state, status }) =>
      state === 'down'
        ? { id, state: 'no response' }
        : { id, ...this.#judge(id, status?.agreement.members.length || gateways.length, nowMs) },
    );
  }

  #judge(id: string, members: number, nowMs: number): Omit<ReplicaRow, 'id'> {
    const [own] = this.#recent(id, nowMs);
    if (own === undefined) return { state: 'unknown' };
    if (members === 1) return { state: 'only replica' };
    const connected = own.peers.filter(({ name }) => !name.startsWith('site/'));
    if ((connected.length + 1) * 2 <= members) return { state: 'cut off' };
    const peers = connected.map(({ name }) => this.#recent(name, nowMs)).filter(({ length }) => length > 0);
    if (peers.length === 0) return { state: 'unknown' };
    const behind = lacks(
      own,
      peers.flat().filter(({ atMs }) => own.atMs - atMs >= GRACE_MS),
    );
    if (behind > 0 || !own.isWhole) return { state: 'syncing', behind };
    const contradicts = (peer: Sample): boolean =>
      peer.isWhole && peer.digest !== own.digest && lacks(own, [peer]) + lacks(peer, [own]) === 0;
    if (peers.some(([newest]) => contradicts(newest!))) return { state: 'diverged' };
    // Right after the first poll, the age of a missing write is not known.
    return {
      state:
        lacks(
          own,
          peers.map((samples) => samples.at(-1)!),
        ) > 0
          ? 'unknown'
          : 'converged',
    };
  }

  #recent(id: string, nowMs: number): Sample[] {
    return this.#samples.get(id)?.filter(({ atMs }) => nowMs - atMs < STALE_MS) ?? [];
  }
}

/** The number of writes that any of `others` has and `own` does not. */
function lacks(own: Sample, others: readonly Sample[]): number {
  const missing = new Map<string, number>();
  for (const [replica, counter] of others.flatMap(({ version }) => Object.entries(version)))
    missing.set(replica, Math.max(missing.get(replica) ?? 0, counter - (own.version[replica] ?? 0)));
  return [...missing.values()].reduce((sum, count) => sum + count, 0);
}
