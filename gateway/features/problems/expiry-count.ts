import { z } from 'zod';
import { tryParseJson } from '../../../core/base/bytes/index.ts';
import { messageOf } from '../../../core/base/errors/index.ts';
import { bucketStart, DAY_MS, HOUR_MS, OnDemandTimer, type Span } from '../../../core/base/time/index.ts';
import { createReader, type EngineReader, outputOf } from '../../../core/clients/store-client/index.ts';
import { suspectsOf } from '../../../core/protocol/status/delivery.ts';
import { countStore, type Expired, withDeleted } from '../../api/index.ts';
import { follow } from '../../cluster/coordination/index.ts';
import type { ReadingBatch } from '../../series/index.ts';
import type { Needs } from '../../wiring/index.ts';
import type { Survey } from './survey.ts';

/*
 * A retention lowers the store's count, as a loss does. So the site counts readings shortly before they expire, and keeps the total: the
 * readings before `beforeMs` are known from this record, and only the later ones from the store. A gateway adds those that arrive too late.
 */
const KEY = 'lattice/expired';
const recordSchema = z.object({ beforeMs: z.number(), points: z.number(), numbered: z.number(), keepMs: z.number() });
/** Readings are counted this long before they expire, at most, and at least half as long. */
const marginOf = (keepMs: number): number => Math.min(keepMs / 4, 7 * DAY_MS);
const KV = { timeoutMs: 2_000 };
const SAVE_LATE_MS = 1_000;

type Given = Needs<'cluster' | 'connected' | 'deps' | 'settings'>;

export class ExpiryCount {
  readonly #site: Given;
  readonly #survey: Survey;
  readonly #stopped = new AbortController();
  readonly #timers: Record<'advance' | 'saveLate', OnDemandTimer>;
  #saved: { record: z.output<typeof recordSchema> | undefined; version: number } = { record: undefined, version: 0 };
  /** The readings before `beforeMs` that this gateway has taken, and not yet added to the record. */
  readonly #late = { points: 0, numbered: 0 };
  #advancing: Promise<void> | undefined;

  constructor(site: Given, survey: Survey) {
    [this.#site, this.#survey] = [site, survey];
    this.#timers = {
      advance: new OnDemandTimer(site.clock, HOUR_MS, () => this.advance()),
      saveLate: new OnDemandTimer(site.clock, SAVE_LATE_MS, () => this.#saveLate()),
    };
  }

  start(): void {
    const { settings, deps, config } = this.#site;
    const apply = ({ records }: { records: ReadonlyMap<string, { value: string; version: number }> }): void => {
      const { value = '', version = 0 } = records.get(KEY) ?? {};
      this.#saved = { record: tryParseJson(value, recordSchema), version };
      if (version > 0) this.#timers.advance.arm();
    };
    const on = { unloaded: 'wait', saved: apply, current: apply } as const;
    void follow({ ...deps, group: this.#group }, { key: KEY }, this.#stopped.signal, on);
    // Counts before the leader applies a shorter retention.
    settings.onChange((before) => void (before.retentionDays !== settings.current.retentionDays && this.advance()));
    if (settings.current.retentionDays || !outputOf(config.store).isEmbedded) this.#timers.advance.arm();
  }

  async stop(): Promise<void> {
    this.#stopped.abort();
    for (const timer of Object.values(this.#timers)) timer.cancel();
    await this.#saveLate();
  }

  get current(): Expired | undefined {
    const [{ record }, { points, numbered }] = [this.#saved, this.#late];
    return (
      record && { beforeMs: record.beforeMs, points: record.points + points, numbered: record.numbered + numbered }
    );
  }

  observe({ tsMs, seq }: ReadingBatch, from: number, to: number): void {
    const { record } = this.#saved;
    for (let at = from; record && at < to; at++) {
      if (tsMs[at]! >= record.beforeMs) continue;
      // An external store refuses a reading that has expired already.
      if (!outputOf(this.#site.config.store).isEmbedded && tsMs[at]! < this.#site.clock.wallMs() - record.keepMs)
        continue;
      this.#late.points++;
      if (seq[at]! >= 0) this.#late.numbered++;
      this.#timers.saveLate.arm();
    }
  }

  /** Counts the readings that expire next, if that is due. Never rejects. */
  advance(): Promise<void> {
    const { config, clock, log } = this.#site;
    if (outputOf(config.store).language === undefined || this.#stopped.signal.aborted) return Promise.resolve();
    this.#advancing ??= (async () => {
      const reader = createReader(config.store, { clock });
      await this.#advance(reader).catch((error) =>
        log.debug({ reason: messageOf(error) }, 'failed to count expiring readings'),
      );
      reader.close();
      this.#advancing = undefined;
      this.#timers.advance.arm();
    })();
    return this.#advancing;
  }

  get #group() {
    return this.#site.cluster.agreement.coordinator;
  }

  async #advance(reader: EngineReader): Promise<void> {
    const { config, clock, settings } = this.#site;
    const connected = this.#site.connected();
    const [{ record, version }, nowMs, omitsSite] = [
      this.#saved,
      clock.wallMs(),
      connected?.directory && connected.has,
    ];
    const storeKeepMs = async (): Promise<number> => (await reader.retentionMs()) ?? Infinity;
    const keepMs = Math.min(await storeKeepMs(), Number(settings.current.retentionDays) * DAY_MS || Infinity);
    const [oldMs, beforeMs] = [record?.beforeMs ?? -Infinity, bucketStart(nowMs - keepMs + marginOf(keepMs), HOUR_MS)];
    const isDue = oldMs < nowMs - keepMs + marginOf(keepMs) / 2 || oldMs > nowMs;
    if (!isDue || !(nowMs > keepMs)) return;
    const count = async (span: Span) => withDeleted(await reader.countReadings(omitsSite, span));
    const next = oldMs < beforeMs ? await count([oldMs, beforeMs]) : undefined;
    // Asked after the count, since the retention may have been shortened meanwhile.
    const isWhole = record
      ? oldMs >= nowMs - (await storeKeepMs())
      : !(await countStore(config, clock, omitsSite)).mayHaveExpired;
    const total =
      next && isWhole
        ? { points: (record?.points ?? 0) + next.points, numbered: (record?.numbered ?? 0) + next.numbered }
        : await this.#unexplained(await count([beforeMs, Infinity]));
    if (total) await this.#save({ ...total, beforeMs, keepMs }, version);
  }

  /**
   * If readings have expired uncounted, as while the site was off, takes all that the store lacks for expired, except for a known loss.
   * Undefined unless all gateways respond.
   */
  async #unexplained(kept: Omit<Expired, 'beforeMs'>): Promise<typeof kept | undefined> {
    const { id, members } = this.#site.config;
    const { facts, nodes } = await this.#survey.run(members.filter((each) => each !== id));
    const { gateways, delivery, account } = facts;
    if (!delivery || !account || gateways.length < members.length) return undefined;
    if (delivery.origins.some(({ state }) => state === 'unreachable')) return undefined;
    const lost = Math.max(...nodes.flatMap((node) => [node.storeLacksAcknowledged, node.storeLacksReported ?? 0]));
    const { stored, queued, overwritten } = delivery.counts;
    const points = stored + queued - overwritten - delivery.storedRetries + suspectsOf(gateways).open;
    const numbered = account.stored + account.buffered - account.unnumbered;
    return { points: Math.max(0, points - kept.points - lost), numbered: Math.max(0, numbered - kept.numbered - lost) };
  }

  async #saveLate(): Promise<void> {
    const [{ record, version }, late] = [this.#saved, { ...this.#late }];
    if (!record || late.points === 0) return;
    if (await this.#save({ ...record, ...this.current }, version).catch(() => false)) {
      this.#late.points -= late.points;
      this.#late.numbered -= late.numbered;
    } else this.#timers.saveLate.arm();
  }

  /** Resolves with false if another gateway has changed the record since `version`. */
  async #save(record: z.output<typeof recordSchema>, version: number): Promise<boolean> {
    const compare = [{ key: KEY, target: 'version', op: '=', value: version } as const];
    const success = [{ op: 'put', key: KEY, value: JSON.stringify(record) } as const];
    const { succeeded } = await this.#group.transaction({ compare, success, failure: [] }, KV);
    if (succeeded && this.#saved.version <= version) this.#saved = { record, version: version + 1 };
    return succeeded;
  }
}
