import type { LinkGap, StampedReading } from '../../../core/protocol/index.ts';
import { type BufferRecord, isCounted, type Readable } from '../buffer/index.ts';

const CAUSE = 'BUFFER_BOUND';
/** The `to` field of the link gap records that report dropped readings without a sequence number. */
const TO = 'store';

export interface DroppedReading extends Pick<StampedReading, 'site' | 'device' | 'isPlain' | 'shard'> {
  position: number;
  /** Undefined for a reading without a sequence number. */
  deviceBoot: DeviceBoot | undefined;
  seq: number;
}

interface DeviceBoot {
  site: string;
  device: string;
  boot: string;
}

interface BootGap extends DeviceBoot {
  cause: string;
  atMs: number;
  fromSeq: number;
  toSeq: number;
  count: number;
}

/**
 * Summarizes dropped readings in one gap record per device boot. Earlier gap records in the dropped range are merged in, so they
 * are neither lost nor accumulated.
 */
export class DroppedReadings {
  readonly readings: DroppedReading[] = [];
  /** Dropped records that delivery accounting excludes: health reports, unreadable records and readings from synthetic test devices. */
  others = 0;
  readonly #gateway: string;
  readonly #boots = new Map<string, BootGap>();
  readonly #unnumbered = new Map<string, { site: string; gap: LinkGap }>();

  constructor(gateway: string) {
    this.#gateway = gateway;
  }

  add(position: number, record: BufferRecord): void {
    switch (record.type) {
      case 'reading':
        this.#addReading(position, record);
        return;
      case 'gap': {
        const { boot, fromSeq, toSeq, cause, count = toSeq - fromSeq + 1 } = record.gap;
        const { site, device, atMs } = record;
        this.#unite({ site, device, boot, cause, atMs, fromSeq, toSeq, count });
        return;
      }
      case 'linkgap':
        this.#uniteUnnumbered(record.site, record.gap);
        return;
      case 'health':
        this.others++;
        this.#addUnnumbered(record.site, record.health.atMs);
        return;
      case 'unreadable':
        this.others++;
    }
  }

  /** Each gap has the timestamp of its newest reading, so a repeat after a crash overwrites the same point. */
  gaps(): Readable[] {
    const numbered = [...this.#boots.values()].map((deviceBoot): Readable => {
      const { site, device, atMs, boot, fromSeq, toSeq, count, cause } = deviceBoot;
      const isWhole = count >= toSeq - fromSeq + 1;
      return { type: 'gap', site, device, atMs, gap: { boot, fromSeq, toSeq, cause, ...(!isWhole && { count }) } };
    });
    const unnumbered = [...this.#unnumbered.values()].map((of): Readable => ({ type: 'linkgap', ...of }));
    return [...numbered, ...unnumbered];
  }

  #addReading(position: number, record: Extract<BufferRecord, { type: 'reading' }>): void {
    const { site, device, boot, seq, tsMs, isPlain, shard } = record.reading;
    const isNumbered = boot !== undefined && seq !== undefined && !isPlain;
    const deviceBoot = isNumbered
      ? this.#unite({ site, device, boot, cause: CAUSE, atMs: tsMs, fromSeq: seq, toSeq: seq, count: 1 })
      : undefined;
    if (deviceBoot === undefined) this.#addUnnumbered(site, tsMs);
    if (isCounted(record)) this.readings.push({ position, deviceBoot, seq: seq ?? 0, site, device, isPlain, shard });
    else this.others++;
  }

  #unite(gap: BootGap): BootGap {
    const key = `${gap.site}/${gap.device}/${gap.boot}/${gap.cause}`;
    const known = this.#boots.get(key);
    if (known === undefined) {
      this.#boots.set(key, gap);
      return gap;
    }
    known.atMs = Math.max(known.atMs, gap.atMs);
    known.fromSeq = Math.min(known.fromSeq, gap.fromSeq);
    known.toSeq = Math.max(known.toSeq, gap.toSeq);
    known.count += gap.count;
    return known;
  }

  #addUnnumbered(site: string, atMs: number): void {
    const at = Math.round(atMs);
    this.#uniteUnnumbered(site, { node: this.#gateway, to: TO, cause: CAUSE, count: 1, fromMs: at, toMs: at });
  }

  #uniteUnnumbered(site: string, gap: LinkGap): void {
    const key = `${site}/${gap.node}/${gap.to}/${gap.cause}`;
    const known = this.#unnumbered.get(key)?.gap;
    if (known === undefined) {
      this.#unnumbered.set(key, { site, gap: { ...gap } });
      return;
    }
    known.count += gap.count;
    known.fromMs = Math.min(known.fromMs, gap.fromMs);
    known.toMs = Math.max(known.toMs, gap.toMs);
  }
}
