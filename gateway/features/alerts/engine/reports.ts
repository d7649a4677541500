import { tryParseJson } from '../../../../core/base/bytes/index.ts';
import type { Clock } from '../../../../core/base/time/index.ts';
import { SHARD_COUNT } from '../../../../core/protocol/index.ts';
import type { Transport } from '../../../cluster/transport/index.ts';
import { type Report, reportSchema } from '../core/index.ts';

const CHANNEL = 'alert-reports';
const UPTIME = /,"upMs":(\d+(?:\.\d+)?)/;
/** A gateway without a report this recent counts as down. */
const FRESH_MS = 5_000;
/** After a failover, pending alerts wait for the new shard owner: for `afterCovered` ms after it has caught up, and `max` at most. */
const SETTLE_MS = { afterCovered: 3_000, max: 30_000 };

/** The gateways' status reports for alerting. They use direct connections, so that they arrive while the brokers are down. */
export class Reports {
  readonly #transport: Pick<Transport, 'send' | 'onFrame' | 'isUp'>;
  readonly #clock: Clock;
  readonly #latest = new Map<string, { report: Report; atMs: number; isOwn: boolean; text?: string }>();
  #uncovered: { firstMs: number; lastMs: number } | undefined;

  constructor(transport: Pick<Transport, 'send' | 'onFrame' | 'isUp'>, clock: Clock) {
    this.#transport = transport;
    this.#clock = clock;
  }

  /** Returns an unsubscribe function. */
  listen(): () => void {
    return this.#transport.onFrame(CHANNEL, (peer, bytes) => {
      const last = this.#latest.get(peer);
      // Usually only the uptime has changed, so the rest need not be validated again.
      const [before, upMs, ...after] = bytes.toString().split(UPTIME);
      const text = `${before}${after}`;
      const isSame = upMs !== undefined && last?.text === text;
      const report = isSame ? { ...last.report, upMs: Number(upMs) } : tryParseJson(bytes, reportSchema);
      if (report?.gateway === peer)
        this.#latest.set(peer, { report, atMs: this.#clock.monotonicMs(), isOwn: false, text });
    });
  }

  share(report: Report, gateways: readonly string[]): void {
    this.#latest.set(report.gateway, { report, atMs: this.#clock.monotonicMs(), isOwn: true });
    const bytes = Buffer.from(JSON.stringify(report));
    for (const peer of gateways) if (peer !== report.gateway) this.#transport.send(peer, CHANNEL, bytes);
  }

  fresh(): Report[] {
    const nowMs = this.#clock.monotonicMs();
    return [...this.#latest.values()]
      .filter(({ report, atMs, isOwn }) => isOwn || (nowMs - atMs < FRESH_MS && this.#transport.isUp(report.gateway)))
      .map(({ report }) => report);
  }

  /** Whether the readings of all shards have been evaluated. Call it regularly. */
  isSettled(): boolean {
    const nowMs = this.#clock.monotonicMs();
    const covered = new Set(this.fresh().flatMap(({ currentShards }) => currentShards));
    if (covered.size < SHARD_COUNT) this.#uncovered = { firstMs: this.#uncovered?.firstMs ?? nowMs, lastMs: nowMs };
    if (this.#uncovered !== undefined && nowMs - this.#uncovered.lastMs >= SETTLE_MS.afterCovered)
      this.#uncovered = undefined;
    return this.#uncovered === undefined || nowMs - this.#uncovered.firstMs >= SETTLE_MS.max;
  }
}
