import type { Clock } from '../../base/time/index.ts';
import { openLog, type SegmentedLog } from '../../base/wal/index.ts';
import { type DeviceReply, deviceReplySchema } from '../../protocol/index.ts';
import type { CallRecords } from './records.ts';

/** Enough for thousands of replies; the oldest are dropped. */
const BYTES_MAX = 1024 * 1024;
const SEGMENT_BYTES = BYTES_MAX / 8;

/** A durable log of method calls: one record when a call begins (`{"begun":id}`) and one for its reply. */
export class CallLog implements CallRecords {
  readonly #log: SegmentedLog;
  /** Each id's newest record position, in position order. */
  readonly #positions = new Map<string, number>();

  private constructor(log: SegmentedLog) {
    this.#log = log;
  }

  /** Rejects with DATA_LOCKED, DISK_FULL, DISK_FAILED. */
  static async open(directory: string, clock: Clock): Promise<CallLog> {
    const options = { directory, bytesMax: BYTES_MAX, segmentBytes: SEGMENT_BYTES, atBound: 'drop-oldest' } as const;
    const calls = new CallLog(await openLog(options, { clock }));
    const records = await calls.#log.read(0, BYTES_MAX);
    for (const { position, payload } of records) {
      const record = parsed(payload);
      if (record !== undefined) calls.#note('begun' in record ? record.begun : record.id, position);
    }
    return calls;
  }

  async find(id: string): Promise<DeviceReply | 'begun' | undefined> {
    const position = this.#positions.get(id);
    if (position === undefined) return undefined;
    const [found] = await this.#log.read(position, 1);
    const record = found?.position === position ? parsed(found.payload) : undefined;
    return record !== undefined && 'begun' in record ? 'begun' : record;
  }

  async noteBegun(id: string): Promise<void> {
    await this.#append(id, { begun: id });
  }

  async noteAnswer(reply: DeviceReply): Promise<void> {
    await this.#append(reply.id, reply);
  }

  async close(): Promise<void> {
    await this.#log.close();
  }

  async #append(id: string, record: object): Promise<void> {
    this.#note(id, await this.#log.append(Buffer.from(JSON.stringify(record))));
    for (const [known, position] of this.#positions) {
      if (position >= this.#log.firstPosition) break;
      this.#positions.delete(known);
    }
  }

  #note(id: string, position: number): void {
    this.#positions.delete(id);
    this.#positions.set(id, position);
  }
}

function parsed(payload: Uint8Array): { begun: string } | DeviceReply | undefined {
  const json = JSON.parse(Buffer.from(payload).toString('utf8')) as { begun?: unknown };
  return typeof json.begun === 'string' ? { begun: json.begun } : deviceReplySchema.safeParse(json).data;
}
