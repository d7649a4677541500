import { codeOf, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { type Clock, DAY_MS, HOUR_MS } from '../../../core/base/time/index.ts';
import type { GatewayStatus } from '../../../core/protocol/index.ts';
import { repair, type StorePair } from '../../outputs/index.ts';
import type { Job, JobContext } from './types.ts';

export interface StoreRepairsOptions {
  schedule: string;
  pairs: readonly StorePair[];
  clock: Clock;
  /** Total records that this gateway dropped because a TSDB was offline too long. */
  missed: () => number;
  /** The oldest timestamp that was written directly to a store since `sinceMs`, bypassing the gateways' buffers, as a hub does. */
  lateFromMs?: ((sinceMs: number) => number) | undefined;
  /** A device with an unfinished deletion or move is not repaired, since a replica may still have its old points. */
  edits?: { unfinished: readonly { id: string }[]; removing(device: string): unknown };
  /** Called with the time of each reading copied to a TSDB that has already served queries without it. */
  onRepaired: (atMs: number) => void;
}

type RepairStatus = NonNullable<GatewayStatus['repairs']>[number];

const ALL_AGAIN_MS = DAY_MS;
/** Data newer than this is not compared, since it may still be in flight to either TSDB. */
const SETTLED_MS = 2 * 60_000;
/** Overlap with the previous comparison, to catch late data. */
const OVERLAP_MS = 2 * HOUR_MS;

/** The last comparison of two TSDBs: when it ran, how far it reached, and their process start times, to detect a restart. */
interface Compared {
  starts: string;
  allAtMs: number;
  toMs: number;
  /** Whether the comparison covered all data from before the target TSDB started, which a replaced disk would have lost. */
  isComplete: boolean;
  equalMinutes: Map<number, number>;
}

/** Copies missing data between TSDBs, after an outage longer than the gateways could buffer, or after a disk replacement. */
export class StoreRepairs {
  readonly #options: StoreRepairsOptions;
  readonly #compared = new Map<StorePair, Compared>();
  readonly #status = new Map<StorePair, RepairStatus>();
  #missed = 0;
  #missedAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: StoreRepairsOptions) {
    this.#options = options;
    for (const pair of options.pairs) {
      const counts = { compared: 0, differed: 0, copied: 0, refused: 0 };
      this.#status.set(pair, { from: pair.from.name, to: pair.to.name, state: 'waits', ...counts });
    }
  }

  get status(): RepairStatus[] {
    return [...this.#status.values()];
  }

  job(): Job {
    return { name: 'repair', schedule: this.#options.schedule, run: (context) => this.#run(context) };
  }

  async #run(context: JobContext): Promise<string> {
    const { pairs } = this.#options;
    const failures: unknown[] = [];
    let copied = 0;
    this.#noteMissed();
    for (const pair of pairs) {
      context.signal.throwIfAborted();
      try {
        copied += await this.#repair(pair, context);
      } catch (error) {
        if (context.signal.aborted || codeOf(error) === 'FENCED') throw error;
        failures.push(error);
        this.#note(pair, { state: 'failed', reason: messageOf(error) });
      }
    }
    await this.#noteComplete(context);
    // Throw only at the end, so that one offline TSDB does not block repairs between the others.
    if (failures.length > 0) {
      throw new LatticeError(
        'STORE_UNREACHABLE',
        `${failures.length} of ${pairs.length} comparisons failed: ${messageOf(failures[0])}`,
      );
    }
    return copied === 0 ? 'all stores are in sync' : `${copied} points copied`;
  }

  #noteMissed(): void {
    const missed = this.#options.missed();
    if (missed > this.#missed) this.#missedAtMs = this.#options.clock.wallMs();
    this.#missed = missed;
  }

  /** Returns the number of points copied. */
  async #repair(pair: StorePair, { fence, signal, isAskedFor, progress }: JobContext): Promise<number> {
    const { clock, edits, onRepaired } = this.#options;
    const { from, to, isDefaultOnly = false, isWanted = () => true } = pair;
    const started = await Promise.all([from.startedMs(signal), to.startedMs(signal)]);
    // Includes the unfinished edits, so that everything is compared again once they have finished.
    const starts = [...started, ...(edits?.unfinished.map(({ id }) => id) ?? [])].join('/');
    const nowMs = Math.floor(clock.wallMs());
    const last = this.#compared.get(pair);
    const isAll = isAskedFor || last?.starts !== starts || nowMs - last.allAtMs > ALL_AGAIN_MS;
    const toMs = nowMs - SETTLED_MS;
    const isComplete = toMs > (started[1] ?? 0);
    const before = this.#status.get(pair) as RepairStatus;
    const isDue = before.state === 'failed' || (last?.toMs ?? 0) < Math.max(this.#missedAtMs, nowMs - HOUR_MS);
    if (!isAll && !isDue && last.isComplete === isComplete) return 0;
    // Whether queries may already have read the target TSDB while data was missing. After a restart, its older data is not
    // queried until it has caught up.
    const wasAsked = last?.starts === starts && last.isComplete && !isDefaultOnly;
    this.#note(pair, { state: 'compares', reason: undefined });
    const equalMinutes = last?.starts === starts ? last.equalMinutes : new Map<number, number>();
    const counts = await repair(from, to, {
      equalMinutes,
      clock,
      fence,
      signal,
      isDefaultOnly,
      isWanted: (device, measurement) => isWanted(device, measurement) && edits?.removing(device) === undefined,
      span: [isAll ? 0 : Math.min(last.toMs - OVERLAP_MS, this.#options.lateFromMs?.(last.toMs) ?? toMs), toMs],
      ...(wasAsked ? { onCopied: onRepaired } : {}),
      onProgress: (now, { done, total }) => {
        this.#note(pair, { ...added(before, now), atMs: now.atMs });
        progress?.(done, total, `days, ${from.name} to ${to.name}`);
      },
    });
    this.#note(pair, { ...added(before, counts), state: 'done', atMs: undefined });
    this.#compared.set(pair, { starts, allAtMs: isAll ? nowMs : last.allAtMs, toMs, isComplete, equalMinutes });
    return counts.copied;
  }

  /** Tells each replica that it has caught up, once all data from before its start was compared with every other replica. */
  async #noteComplete({ signal }: JobContext): Promise<void> {
    const { pairs } = this.#options;
    const byTarget = Map.groupBy(
      pairs.filter(({ isGroup }) => isGroup),
      ({ to }) => to,
    );
    for (const [to, into] of byTarget) {
      const isComplete = into.every((pair) => {
        return this.#status.get(pair)?.state === 'done' && this.#compared.get(pair)?.isComplete === true;
      });
      // Ignore errors: an unreachable replica is notified after the next run.
      if (isComplete) await to.noteComplete(signal).catch(() => {});
    }
  }

  #note(pair: StorePair, change: { [K in keyof RepairStatus]?: RepairStatus[K] | undefined }): void {
    const next = Object.entries({ ...this.#status.get(pair), ...change }).filter(([, value]) => value !== undefined);
    this.#status.set(pair, Object.fromEntries(next) as RepairStatus);
  }
}

type Counts = Pick<RepairStatus, 'compared' | 'differed' | 'copied' | 'refused'>;

function added(before: Counts, now: Counts): Counts {
  return {
    compared: before.compared + now.compared,
    differed: before.differed + now.differed,
    copied: before.copied + now.copied,
    refused: before.refused + now.refused,
  };
}
