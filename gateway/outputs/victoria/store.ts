import type { StoreConfig, StoreDeps } from '../../../core/clients/store-client/index.ts';
import { type Point, ReadingPoint } from '../../../core/protocol/index.ts';
import type { ReadingBatch } from '../../series/index.ts';
import { LineProtocolStore } from '../line-protocol-client/store.ts';
import type { RejectedPoint, Rewrites, WriteResult } from '../types.ts';
import { Admission, collision } from './admission.ts';
import { Monitor } from './monitor.ts';

/** VictoriaMetrics answers 204 before it has flushed a write, and also for samples that it drops. */
export class VictoriaStore extends LineProtocolStore {
  readonly volatility: Monitor;
  readonly #admission = new Admission();
  readonly #screening = new Admission();

  constructor(config: StoreConfig, deps: StoreDeps) {
    super(config, deps);
    this.volatility = new Monitor(config, deps);
  }

  override async write(points: readonly Point[], signal?: AbortSignal): Promise<WriteResult> {
    if (points.length === 0) return { rejected: [] };
    const monitor = this.volatility;
    await monitor.current(signal);
    const { limits, serverNowMs } = monitor;
    const rejected: RejectedPoint[] = [];
    const sent: { index: number; point: Point; texts: number }[] = [];
    for (const [index, point] of points.entries()) {
      const verdict = this.#admission.admit(point, limits, serverNowMs);
      if (typeof verdict === 'string') rejected.push({ index, reason: verdict });
      else sent.push({ index, ...verdict });
    }
    const admitted = sent.map(({ point }) => point);
    const result = await super.write(admitted, signal).catch((error: unknown) => {
      monitor.noteFailure();
      throw error;
    });
    for (const { index, reason } of result.rejected) rejected.push({ index: sent[index]?.index as number, reason });
    const textsOmitted = sent.reduce((sum, { texts }) => sum + texts, 0);
    return { rejected: rejected.sort((a, b) => a.index - b.index), ...(textsOmitted > 0 && { textsOmitted }) };
  }

  /** Converts the readings to points, since each must pass the Admission checks, which work on points. */
  override writeReadings(batch: ReadingBatch, indexes: ArrayLike<number>, signal?: AbortSignal): Promise<WriteResult> {
    return this.write(
      Array.from(indexes, (index) => new ReadingPoint(batch.reading(index))),
      signal,
    );
  }

  /** A dry run of `write`'s checks, for a caller that skips already stored points. It tracks collisions across its own calls. */
  async screen(points: readonly Point[]): Promise<RejectedPoint[]> {
    await this.volatility.current();
    const { limits, serverNowMs } = this.volatility;
    return points.flatMap((point, index) => {
      const reason = this.#screening.admit(point, limits, serverNowMs);
      return typeof reason === 'string' ? [{ index, reason }] : [];
    });
  }

  /**
   * Whether a dead letter must not be replayed. True if it fell in the same deduplication interval as a stored sample: the
   * Admission cache may have evicted that sample, and the replay would then overwrite it.
   */
  async stillRejects(reason: string): Promise<boolean> {
    await this.volatility.current();
    return reason === collision(this.volatility.limits.dedupMs ?? 0);
  }

  /**
   * Finds out whether a repeated write overwrites. Prefers the server's flags, as a test write can take ten seconds to be
   * searchable.
   */
  override async probe(signal?: AbortSignal): Promise<Rewrites> {
    await this.volatility.check(signal);
    const { dedupMs } = this.volatility.limits;
    if (dedupMs === undefined) return super.probe(signal);
    return dedupMs > 0 ? 'overwrites' : 'keeps-both';
  }

  override async close(): Promise<void> {
    this.volatility.close();
    await super.close();
  }
}
