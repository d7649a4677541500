import { crc32 } from 'node:zlib';
import { z } from 'zod';
import { tryParseJson } from '../../core/base/bytes/index.ts';
import type { DurableLog } from '../../core/base/wal/index.ts';
import { lineageSchema } from '../../core/protocol/index.ts';
import type { Cluster } from '../federation/index.ts';

/*
 * An origin sends each holder a byte stream of frames (u32 length, u8 kind, body), cut into datagrams, which brokers without
 * replication ignore. A lost datagram ends the stream, and the next stream continues from the copy's end.
 */
export type Network = Pick<Cluster, 'send' | 'onDatagram' | 'reachable' | 'onReachableChanged'>;

export const BEAT = 'copyBeat';
export const ACK = 'copyAck';
/** The stream's id and the offset in it, each an f64, then the stream's bytes. */
export const DATA = 'copyData';
export const DATA_HEADER_BYTES = 16;
export const FRAME = { open: 1, record: 2, trim: 3, checkpoint: 4, checkpointEnd: 5 } as const;

/** Timeouts count ticks, so that a stall of this process is not mistaken for a silent peer. */
export const TICK_MS = 500;
export const SILENT_TICKS = 6;
/** Longer than a link's timeout: a peer that stays reachable and silent for this long does not run replication. */
export const MUTE_TICKS = 16;

const count = z.int().min(0);

/** Sent to every peer on each tick. */
export const beatSchema = z.object({
  site: z.string(),
  /** See Copy.holders. */
  holders: z.array(z.string()).optional(),
  /** The sender's copies, and the ended ones that it deleted lately. */
  held: z.array(lineageSchema.extend({ origin: z.string(), incarnation: z.string(), doneBy: z.array(z.string()) })),
});
export type Beat = z.infer<typeof beatSchema>;

/** A holder's response to a beat, and to each sync. */
export const ackSchema = z.object({
  /** `checksum` is that of the last record, and absent if the copy is damaged. A complete copy has a checkpoint. */
  copy: lineageSchema
    .extend({ incarnation: z.string(), checksum: count.optional(), isComplete: z.boolean() })
    .optional(),
  /** Byte offsets in the current stream. */
  stream: z.object({ id: z.number(), received: count, done: count, isOver: z.boolean() }).optional(),
  /** The error code of the last write, if it failed. */
  fault: z.string().optional(),
});
export type Ack = z.infer<typeof ackSchema>;

/** A stream's first frame. */
export const openSchema = z.object({
  incarnation: z.string(),
  runs: lineageSchema.shape.runs,
  /** What becomes of the present copy. `end`: it has records that the origin lacks, so it is kept for its users. */
  action: z.enum(['continue', 'replace', 'end']),
  /** The end of the copy that the origin judged; the holder refuses the stream if that has changed. */
  judged: count.optional(),
  /** The position of the stream's first record. Absent if the holder is no longer needed. */
  from: count.optional(),
});
export type Open = z.infer<typeof openSchema>;

export const encode = (message: Beat | Ack | Open): Buffer => Buffer.from(JSON.stringify(message));

export function decode<T>(schema: z.ZodType<T>, body: Buffer): T | undefined {
  return schema.safeParse(tryParseJson(body.toString())).data;
}

export function frame(kind: keyof typeof FRAME, body: Uint8Array = Buffer.alloc(0)): Uint8Array[] {
  const header = Buffer.alloc(5, FRAME[kind]);
  header.writeUInt32BE(body.length + 1);
  return [header, body];
}

/** The checksum of the record before `end`; undefined if the log lacks it. */
export async function checksumBefore(log: DurableLog, end: number): Promise<number | undefined> {
  const [last] = end > log.firstPosition ? await log.read(end - 1, 1) : [];
  return last?.position === end - 1 ? crc32(last.payload) : undefined;
}
