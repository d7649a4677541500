import { statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { stateFile } from '../../../core/base/files/index.ts';
import { DAY_MS } from '../../../core/base/time/units.ts';
import { outputOf } from '../../../core/clients/store-client/index.ts';
import type { Needs } from '../../wiring/index.ts';
import { type DiskHistory, diskHistorySchema, fullInDays, withSample } from './forecast.ts';

/**
 * The store stops growing after this multiple of the retention period. It deletes only entire files, so a reading can be kept up to a
 * quarter of that period too long.
 */
const EXPIRY_FACTOR = 1.25;

/** Forecasts when this node's disk is full, whatever fills it. */
export class DiskWatch {
  fullInDays: number | undefined;
  readonly #site: Needs<'settings' | 'store'>;
  #history: DiskHistory | undefined;

  constructor(site: Needs<'settings' | 'store'>) {
    this.#site = site;
  }

  /** Call regularly; it saves one sample a day. */
  async check(): Promise<void> {
    const { config, clock } = this.#site;
    const file = stateFile(join(config.dataDir, 'disk-use.json'), diskHistorySchema, { isPlain: true });
    const atMs = Math.floor(clock.wallMs());
    this.#history ??= (await file.load()) ?? { samples: [] };
    const { blocks, bavail, bsize } = await statfs(config.dataDir);
    const roomBytes = Math.max(0, bavail * bsize - config.buffer.freeBytesMin);
    this.fullInDays = fullInDays(this.#history, roomBytes, atMs);
    if (Math.abs(atMs - (this.#history.samples.at(-1)?.atMs ?? 0)) < DAY_MS) return;
    const { peakBytes = 0, bytes = 0, levelsAtMs } = (await this.#limitedStore(atMs)) ?? {};
    // Counts the store at its peak, since it shrinks whenever a file expires and then grows back.
    const usedBytes = (blocks - bavail) * bsize + peakBytes - bytes;
    this.#history = withSample({ ...this.#history, levelsAtMs }, { atMs, usedBytes, storeBytes: peakBytes });
    await file.save(this.#history);
  }

  /**
   * This node's share of the store's size, and when retention will stop its growth. Undefined unless the store is embedded and has a
   * retention period. It reads the records of the job `store-usage`, which expire with the readings.
   */
  async #limitedStore(
    nowMs: number,
  ): Promise<{ peakBytes: number; bytes: number; levelsAtMs: number | undefined } | undefined> {
    const { config, settings, store } = this.#site;
    const keepMs = Number(settings.current.retentionDays ?? (config.retention.storeHours ?? 0) / 24) * DAY_MS;
    if (!keepMs || !outputOf(config.store).isEmbedded) return undefined;
    const select = async (fields: string): Promise<number[]> =>
      (await store.query(`SELECT ${fields} FROM "lattice_store"`))[0]?.values[0]?.map(Number) ?? [];
    const [oldestMs = nowMs] = await select('first("bytes")');
    const [, peak = 0, last = 0] = await select('max("bytes"), last("bytes")');
    const isFilling = nowMs - oldestMs < keepMs - DAY_MS;
    const levelsAtMs = oldestMs + keepMs * EXPIRY_FACTOR;
    const [stores, knownMs] = [config.store.group?.members.length ?? 1, this.#history?.levelsAtMs];
    return {
      peakBytes: peak / stores,
      bytes: last / stores,
      levelsAtMs: isFilling ? levelsAtMs : knownMs && Math.min(knownMs, levelsAtMs),
    };
  }
}
