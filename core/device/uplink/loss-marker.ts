import { readFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { errnoOf } from '../../base/errors/index.ts';
import { removeIfThere, syncDirectory, writeFileAtomic } from '../../base/files/index.ts';
import { serial } from '../../base/structures/index.ts';
import type { Clock, Timer } from '../../base/time/index.ts';
import { type MemoryLoss, memoryLossSchema } from '../../protocol/index.ts';
import type { Link } from '../link/index.ts';

interface LossMarkerOptions {
  link: Pick<Link, 'isUp' | 'publish'>;
  clock: Clock;
  boot: string;
  timestamps: { nowMs(): number | undefined };
  markerPath: string;
  onFault: (error: unknown) => void;
}

/** How long the marker waits for a change to undo itself: for a PUBACK while online, and for the next reading while offline. */
export const MARKER_DELAY_MS = 10_000;

/**
 * Keeps a file while readings exist only in memory. The file holds the report that is due if this run ends now, and a run that
 * finds it publishes it. It has no count, which would cost a write per reading.
 */
export class LossMarker {
  readonly #options: LossMarkerOptions;
  readonly #writing = serial();
  /** A loss that no broker has acknowledged yet. */
  #lost: MemoryLoss | undefined;
  #atRisk: MemoryLoss | undefined;
  #serial = 0;
  #timer: Timer | undefined;

  constructor(options: LossMarkerOptions) {
    this.#options = options;
  }

  /** Never rejects. */
  async load(): Promise<void> {
    try {
      this.#lost = memoryLossSchema.parse(JSON.parse(await readFile(this.#options.markerPath, 'utf8')));
    } catch (error) {
      if (errnoOf(error) !== 'ENOENT') this.noteLost();
    }
  }

  /** Call whenever `isAtRisk` or the link's state may have changed. */
  update(isAtRisk: boolean, mayWait = true): void {
    const { link, clock } = this.#options;
    const isChanged = isAtRisk !== (this.#atRisk !== undefined);
    if (isChanged && mayWait && isAtRisk === link.isUp) {
      this.#timer ??= clock.setTimer(MARKER_DELAY_MS, () => this.update(isAtRisk, false));
      return;
    }
    this.#timer?.cancel();
    this.#timer = undefined;
    if (!isChanged) return;
    this.#atRisk = isAtRisk ? this.#newLoss() : undefined;
    this.#save();
  }

  noteLost(): void {
    if (this.#lost !== undefined) return;
    this.#lost = { ...this.#newLoss(), fromMs: this.#atRisk?.fromMs };
    this.publish();
  }

  /** Call on each connection. */
  publish(): void {
    if (this.#lost === undefined || !this.#options.link.isUp) return;
    this.#options.link.publish('gap', JSON.stringify(this.#lost), { qos: 1 }, () => {
      this.#lost = undefined;
      this.#save();
    });
  }

  async idle(): Promise<void> {
    await this.#writing.idle();
  }

  #newLoss(): MemoryLoss {
    const nowMs = this.#options.timestamps.nowMs();
    const id = `${this.#options.boot}-${++this.#serial}`;
    return { cause: 'SHIM_MEMORY_LOST', id, fromMs: nowMs && Math.floor(nowMs - MARKER_DELAY_MS) };
  }

  #save(): void {
    const { markerPath, onFault } = this.#options;
    const due = this.#atRisk ? { ...this.#atRisk, fromMs: (this.#lost ?? this.#atRisk).fromMs } : this.#lost;
    this.#writing(async () => {
      if (due !== undefined) return writeFileAtomic(markerPath, JSON.stringify(due));
      await removeIfThere(markerPath);
      await syncDirectory(dirname(markerPath));
    }).catch(onFault);
  }
}
