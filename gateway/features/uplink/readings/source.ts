import { tryParseJson } from '../../../../core/base/bytes/index.ts';
import { messageOf } from '../../../../core/base/errors/index.ts';
import { readProtectedFile, writeProtectedFile } from '../../../../core/base/files/index.ts';
import { serial } from '../../../../core/base/structures/index.ts';
import { DAY_MS, type Span } from '../../../../core/base/time/index.ts';
import type { ReadingCounts } from '../../../../core/hub/readings.ts';
import { SECTION } from '../../../../core/hub/sections.ts';
import { MEASUREMENTS, type Point, type StampedReading } from '../../../../core/protocol/index.ts';
import { findingOf } from '../../../../core/protocol/wording/problem-text.ts';
import type { ReadingBatch } from '../../../series/index.ts';
import type { Finding, Needs } from '../../../wiring/index.ts';
import { pointForHub } from '../device-name.ts';
import type { HistorySource } from '../history/source.ts';
import type { Outgoing, Source, SourceContext } from '../source.ts';
import { Backlog, progressSchema } from './backlog.ts';
import { ReadingsSender } from './sender.ts';
import { Takeovers } from './takeovers.ts';

/** The age, in send intervals, beyond which an unsent reading counts as delayed by an outage. Shorter delays are normal at a large site. */
const LATE_INTERVALS = 5;
const REJECTION_SHOWN_MS = DAY_MS;

/** Creates the two producers of readings for requests to the hub: `live` for current readings, and `backlog` for catching up. */
export async function readingsSources(
  site: Needs<'fleet' | 'readings' | 'state'>,
  context: SourceContext,
): Promise<Source[]> {
  const { buffer, checkpoints } = site.readings;
  const { id, connectedMs } = context;
  // If the progress file is missing, all buffered readings since the site enrolled at the hub are sent again.
  const saved = tryParseJson(await readProtectedFile(checkpoints.hold.path).catch(() => ''), progressSchema);
  const positions = { start: buffer.end, scanned: buffer.log.firstPosition, scannedMs: connectedMs };
  const progress = saved?.id === id ? saved : { id, ...positions, runs: [], stored: 0, rejected: 0, missed: 0 };
  const live = new ReadingsSource(site, context, new Backlog(buffer.log, progress, connectedMs));
  await live.start();
  return [live, { kind: SECTION.backlog, next: (bytesMax) => live.nextOfBacklog(bytesMax) }];
}

type Given = Needs<'fleet' | 'readings' | 'state'>;

/** Sends the readings of this gateway's buffer. It only reads the buffer, so the site's own outputs never wait for it. */
export class ReadingsSource implements Source {
  readonly kind = SECTION.live;
  readonly #site: Given;
  readonly #context: SourceContext;
  readonly #backlog: Backlog;
  readonly #sender: ReadingsSender;
  readonly #takeovers: Takeovers;
  readonly #inTurn = serial();
  #recheckedGap: Span | undefined;
  #rejected: { count: number; shownUntilMs: number };
  /** Until this time, the hub counts as up to date. */
  #currentUntilMs = Number.NEGATIVE_INFINITY;

  constructor(site: Given, context: SourceContext, backlog: Backlog) {
    this.#site = site;
    this.#context = context;
    this.#backlog = backlog;
    this.#takeovers = new Takeovers(site.state.shared, site.config);
    this.#sender = new ReadingsSender(
      backlog,
      (reading) => this.#pointOf(reading),
      () => context.wake(),
    );
    this.#rejected = { count: backlog.progress.rejected, shownUntilMs: Number.NEGATIVE_INFINITY };
  }

  async start(): Promise<void> {
    await this.#backlog.recall(this.#sender.noteReading);
    this.#site.readings.checkpoints.hold.setReader(() => this.#save());
    await this.#save();
  }

  async stop(): Promise<void> {
    this.#site.readings.checkpoints.hold.setReader(undefined);
    await this.#save();
  }

  observe(batch: ReadingBatch, from: number, to: number): void {
    this.#takeovers.observe(batch, from, to);
  }

  /** Readings that only wait for the next regular request are not a backlog. */
  counts(): ReadingCounts {
    const counts = this.#backlog.counts();
    return this.#site.clock.monotonicMs() < this.#currentUntilMs ? { ...counts, backlog: 0 } : counts;
  }

  next(bytesMax: number): Promise<Outgoing | undefined> {
    const { readings, clock, config } = this.#site;
    return this.#inTurn(async () => {
      // Sync the buffer to disk before sending. Progress is tracked by buffer position, and after a crash, the positions of unsynced
      // records are reused for other readings.
      await readings.buffer.sync();
      await this.#scan();
      const outgoing = await this.#sender.live(bytesMax);
      const noteCurrent = (): void => {
        if (!this.#sender.isBehind) this.#currentUntilMs = clock.monotonicMs() + 1.5 * config.uplink.intervalMs;
      };
      this.#currentUntilMs = Number.NEGATIVE_INFINITY;
      const lateMs = clock.wallMs() - LATE_INTERVALS * config.uplink.intervalMs;
      const late = this.#backlog.waiting.filter(({ span }) => span[0] < lateMs);
      // Mark the time ranges of long-delayed readings for a later comparison with the hub. A deletion or rename may reach the hub before
      // these readings do, and so miss them.
      if (this.#sender.isBehind) for (const { span } of late) this.#backlog.noteGap(span);
      else this.#repairGap();
      if (outgoing === undefined) return void noteCurrent();
      const onAck = (ack: Uint8Array): void => {
        outgoing.onAck(ack);
        if (ack.length > 0) noteCurrent();
      };
      return { ...outgoing, onAck };
    });
  }

  nextOfBacklog(bytesMax: number): Promise<Outgoing | undefined> {
    return this.#inTurn(() => this.#sender.backlog(bytesMax));
  }

  findings(): Finding[] {
    const { missed, rejected, reason } = this.#backlog.progress;
    const nowMs = this.#site.clock.monotonicMs();
    if (rejected > this.#rejected.count) this.#rejected = { count: rejected, shownUntilMs: nowMs + REJECTION_SHOWN_MS };
    const [code, isShown] = ['HUB_LACKS_READINGS', nowMs < this.#rejected.shownUntilMs];
    return [
      ...(missed > 0 ? [findingOf(code, { aspect: 'uplink-missed' }, { count: missed })] : []),
      ...(isShown ? [findingOf(code, { aspect: 'uplink-rejected' }, { count: rejected, cause: reason ?? '' })] : []),
    ];
  }

  async #scan(): Promise<void> {
    await this.#backlog.scan(this.#site.clock.wallMs(), this.#sender.noteReading);
    await this.#takeovers.exchange(this.#backlog);
  }

  #pointOf(reading: StampedReading): Point | undefined {
    const { filter } = this.#site.fleet;
    const point = filter.pointOf(filter.concerns(reading, reading.tsMs) ? filter.withReceipt(reading) : reading);
    if (reading.tsMs < this.#context.connectedMs)
      this.#context.source<HistorySource>(SECTION.digests)?.noteEarly(reading.tsMs);
    return point.measurement === MEASUREMENTS.reading ? pointForHub(this.#site.config.site, point) : undefined;
  }

  /**
   * Requests a comparison of `progress.gap`, the time range in which the hub may lack readings. Clears the gap once the site's and the
   * hub's stores match there.
   */
  #repairGap(): void {
    const { progress } = this.#backlog;
    const [{ gap }, repairs] = [progress, this.#context.source<HistorySource>(SECTION.digests)];
    if (gap === undefined || repairs === undefined) return;
    if (gap !== this.#recheckedGap) {
      repairs.recheck(gap, progress.missed > 0);
      // Ends the gap at the present. Comparisons do not cover the future, so a gap from a clock that was far ahead would never close.
      gap[1] = Math.min(gap[1], this.#site.clock.wallMs());
    }
    this.#recheckedGap = gap;
    const { isBusy, comparedMs, differing } = repairs.progress;
    const isCompared = !isBusy && comparedMs >= gap[1];
    if (isCompared && !differing.some(([fromMs, toMs]) => fromMs < gap[1] && toMs > gap[0]))
      Object.assign(progress, { gap: undefined, missed: 0 });
  }

  /** Resolves with the first position that the hub may still need. */
  #save(): Promise<number> {
    const { readings, log } = this.#site;
    return this.#inTurn(async () => {
      const { progress } = this.#backlog;
      await this.#scan();
      const position = progress.runs[0]?.from ?? progress.scanned;
      await writeProtectedFile(readings.checkpoints.hold.path, JSON.stringify(progressSchema.parse(progress)));
      return position;
    }).catch((error: unknown) => {
      log.error({ reason: messageOf(error) }, 'failed to save the progress of sending to the hub');
      return 0;
    });
  }
}
