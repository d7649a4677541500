import type { Logger } from 'pino';
import { codeOf, messageOf } from '../../../core/base/errors/index.ts';
import type { Random } from '../../../core/base/random/index.ts';
import { backoffMs, type Clock, delay, waitAtMost } from '../../../core/base/time/index.ts';
import type { HubClient } from '../../../core/hub/client.ts';
import { RequestTimeout } from '../../../core/hub/connection.ts';
import { SECTIONS_BYTES_MAX } from '../../../core/hub/sections.ts';
import type { UplinkStatus } from '../../../core/operations/hub.ts';
import type { Finding } from '../../wiring/index.ts';
import type { Claimant } from './identity/claimant.ts';
import { BATCH_BYTES, Pace } from './pace.ts';
import type { Outgoing, Source } from './source.ts';

/**
 * Durations as multiples of the send interval: the time between an idle site's heartbeats, the wait before a site whose access the hub has
 * revoked tries again, and how long a `Source`'s last failure stays reported.
 */
export const INTERVALS = { heartbeat: 4, revoked: 60, failure: 10 };
const GAP_MS_MIN = 100;
const PROBE_TIMEOUT_MS = 40_000;
const STOP_TIMEOUT_MS = 1_000;
/** The link counts as down after this many consecutive failures. Fewer are normal on a mobile link. */
const FAILURES_REPORTED = 3;
const STATES: Record<string, UplinkStatus['state']> = {
  HUB_REVOKED: 'revoked',
  HUB_OVER_QUOTA: 'over-quota',
  HUB_CHECKING: 'connecting',
  HUB_COPY: 'copy',
};

interface Options {
  client: Pick<HubClient, 'send' | 'failOver' | 'close'> & Partial<Pick<Claimant, 'isReady'>>;
  intervalMs: number;
  backlogBytesPerS: number;
  clock: Clock;
  random: Random;
  log: Pick<Logger, 'warn'>;
}

type Failure = Finding & { count: number; retryMs: number };
type Batch = { items: [Source, Outgoing][]; bytes: number };

/** Collects outgoing data from each `Source`, and sends it to the hub in combined requests, one request at a time. */
export class SendLoop {
  readonly #options: Options;
  readonly #pace = new Pace();
  readonly #stopping = new AbortController();
  /** The link and each source back off separately, so that refused readings delay no alert. */
  readonly #failures = new Map<Source | 'link', Failure>();
  #woken = new AbortController();
  #wasProbed = false;
  #running: Promise<void> | undefined;
  #contact: { wallMs: number; monotonicMs: number } | undefined;

  constructor(options: Options) {
    this.#options = options;
  }

  /** `sources` are in order of priority. */
  start(sources: readonly Source[]): void {
    this.#running = this.#run(sources);
  }

  wake(): void {
    this.#woken.abort();
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    this.wake();
    this.#options.client.close();
    await waitAtMost(this.#options.clock, STOP_TIMEOUT_MS, this.#running);
  }

  findings(): Finding[] {
    const link = this.#failures.get('link');
    const failures = link && isReported(link) ? [link] : [...this.#failures.values()].filter(isReported);
    return [...new Map(failures.map(({ code, reason }) => [code, { code, reason, subject: {} }])).values()];
  }

  describe(): Pick<UplinkStatus, 'state' | 'reason' | 'lastContactMs'> {
    const [finding] = this.findings();
    const state = finding ? (STATES[finding.code] ?? 'unreachable') : this.#contact ? 'connected' : 'connecting';
    return { state, reason: finding?.reason, lastContactMs: this.#contact?.wallMs };
  }

  async #run(sources: readonly Source[]): Promise<void> {
    const { clock, intervalMs, backlogBytesPerS, random } = this.#options;
    const { signal } = this.#stopping;
    while (!signal.aborted) {
      this.#woken = new AbortController();
      const startMs = clock.monotonicMs();
      // While the link is down, an empty request probes it: that costs less data, and no work of the sources.
      const isDown = !this.#wasProbed && (this.#failures.get('link')?.count ?? 0) >= FAILURES_REPORTED;
      const isProbe = isDown || this.#options.client.isReady === false;
      const batch = await this.#collect(isProbe ? [] : sources);
      const isDue = !this.#contact || startMs - this.#contact.monotonicMs > (INTERVALS.heartbeat - 0.5) * intervalMs;
      if (batch.items.length > 0 || isDue || isProbe || this.#failures.has('link')) await this.#send(batch, isProbe);
      if (isProbe) this.wake();
      const nowMs = clock.monotonicMs();
      // Pauses for half of the request's duration, so that a slow link is free for other traffic a third of the time, or longer if
      // `backlogBytesPerS` requires it.
      const pauseMs = Math.max(Math.min(nowMs - startMs, 10_000) / 2, (1_000 * batch.bytes) / backlogBytesPerS);
      const hasMore = batch.items.some(([source, { hasMore }]) => hasMore && !this.#failures.has(source));
      const retries = [...this.#failures.values()].map(({ retryMs }) => retryMs).filter((atMs) => atMs > startMs);
      // The jitter spreads out sites that started together.
      const nextMs = hasMore || batch.isFull ? nowMs + pauseMs : startMs + intervalMs * (0.98 + 0.04 * random.next());
      await delay(clock, Math.max(GAP_MS_MIN, (this.#failures.get('link')?.retryMs ?? nowMs) - nowMs), signal);
      await delay(clock, Math.max(0, Math.min(nextMs, ...retries) - clock.monotonicMs()), this.#woken.signal);
    }
  }

  async #collect(sources: readonly Source[]): Promise<Batch & { isFull: boolean }> {
    const { clock, intervalMs, backlogBytesPerS } = this.#options;
    const bytesMax = Math.min(this.#pace.bytesMax, 10 * backlogBytesPerS);
    const batch: Batch = { items: [], bytes: 0 };
    for (const source of sources) {
      if (batch.bytes >= bytesMax || this.#stopping.signal.aborted) return { ...batch, isFull: true };
      const failure = this.#failures.get(source);
      const overdueMs = failure ? clock.monotonicMs() - failure.retryMs : 0;
      if (overdueMs < 0) continue;
      if (overdueMs > INTERVALS.failure * intervalMs) this.#failures.delete(source);
      await this.#guard(source, async () => {
        const outgoing = await source.next(Math.min(bytesMax - batch.bytes, failure ? BATCH_BYTES.min : bytesMax));
        if (outgoing === undefined) return;
        if (batch.bytes + outgoing.body.length > SECTIONS_BYTES_MAX) {
          outgoing.onFailure?.();
          throw new Error(`${outgoing.body.length} bytes are too many for one request.`);
        }
        batch.items.push([source, outgoing]);
        batch.bytes += outgoing.body.length;
      });
    }
    return { ...batch, isFull: false };
  }

  async #send({ items, bytes }: Batch, isProbe: boolean): Promise<void> {
    const { client, clock } = this.#options;
    const startMs = clock.monotonicMs();
    const sections = items.map(([{ kind }, { body }]) => ({ kind, body }));
    let results: (Uint8Array | Error)[];
    try {
      results = await client.send(sections, isProbe ? PROBE_TIMEOUT_MS : this.#pace.timeoutMs(bytes));
    } catch (error) {
      if (!isProbe) this.#pace.onFailure((error as Error).cause instanceof RequestTimeout);
      this.#wasProbed = false;
      this.#fail('link', error);
      for (const [source, outgoing] of items) await this.#guard(source, () => outgoing.onFailure?.(error));
      return;
    }
    if (!isProbe) this.#pace.onResponse(bytes, clock.monotonicMs() - startMs);
    this.#contact = { wallMs: Math.round(clock.wallMs()), monotonicMs: clock.monotonicMs() };
    // Only a real request clears the link's failures, since an empty probe does not prove that data gets through.
    if (!isProbe) this.#failures.delete('link');
    this.#wasProbed = isProbe;
    for (const [at, [source, outgoing]] of items.entries()) {
      const result = results[at];
      await this.#guard(source, async () => {
        if (result instanceof Uint8Array) {
          await outgoing.onAck(result);
          return void this.#failures.delete(source);
        }
        outgoing.onFailure?.(result);
        throw result;
      });
    }
    // Switches to another of the hub's nodes, since a fault such as a full disk may affect only the current one.
    if (results.some((result) => result instanceof Error && !codeOf(result).startsWith('HUB_'))) client.failOver();
  }

  async #guard(source: Source, work: () => unknown): Promise<void> {
    try {
      await work();
    } catch (error) {
      this.#fail(source, error);
    }
  }

  #fail(of: Source | 'link', error: unknown): void {
    const { clock, random, intervalMs, log } = this.#options;
    const before = this.#failures.get(of);
    const count = before?.count ?? 0;
    const isOfHub = codeOf(error).startsWith('HUB_');
    const code = isOfHub ? codeOf(error) : 'HUB_UNREACHABLE';
    const reason = isOfHub ? messageOf(error) : `Some data is not reaching the hub. ${messageOf(error)}`;
    const bounds = { firstMs: 1_000, lastMs: intervalMs };
    const waitMs = code === 'HUB_REVOKED' ? INTERVALS.revoked * intervalMs : backoffMs(count, random, bounds);
    const failure = { code, reason, subject: {}, count: count + 1, retryMs: clock.monotonicMs() + waitMs };
    this.#failures.set(of, failure);
    if (isReported(failure) && !(before?.code === code && isReported(before)))
      log.warn({ code, reason }, 'cannot send to the hub');
  }
}

function isReported({ code, count }: Failure): boolean {
  return count >= FAILURES_REPORTED || code === 'HUB_REVOKED' || code === 'HUB_OVER_QUOTA';
}
