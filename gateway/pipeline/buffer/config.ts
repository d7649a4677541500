import { z } from 'zod';
import { FREE_BYTES_MIN } from '../../../core/base/files/index.ts';
import type { LogOptions } from '../../../core/base/wal/index.ts';

const MIB = 1024 * 1024;
/** The buffer has at least this many segments, so that trimming one drops only a small part of it. */
const SEGMENTS_MIN = 16;

export const bufferConfigSchema = z.strictObject({
  bytesMax: z
    .int()
    .min(MIB)
    .default(1024 * MIB)
    .describe('Disk limit for buffered readings.'),
  segmentBytes: z
    .int()
    .min(64 * 1024)
    .default(16 * MIB)
    .describe('Size of a segment file, capped at a sixteenth of `bytesMax`.'),
  atBound: z
    .enum(['reject', 'drop-oldest', 'thin'])
    .default('reject')
    .describe(
      'Policy when the buffer or disk is full: `reject` leaves readings in the broker journals, `drop-oldest` drops and `thin` downsamples the oldest readings. Drops are stored as gaps.',
    ),
  keepEvery: z.int().min(2).max(1_000).default(2).describe('`thin` keeps every nth reading of a series.'),
  freeBytesMin: z.int().min(0).default(FREE_BYTES_MIN).describe('Disk space to leave free.'),
  ageMsMax: z.int().min(0).default(0).describe('Age at which unstored readings are dropped; 0 is never.'),
  wear: z
    .enum(['normal', 'low'])
    .default('normal')
    .describe(
      '`low` spares SD cards by fetching readings every 2 s and batching syncs. It adds up to 2.5 s of latency and loses nothing.',
    ),
  scrubBytesPerSecond: z
    .int()
    .min(0)
    .default(256 * 1024)
    .describe('Read rate of the corruption scan, which starts at most hourly; 0 disables it.'),
});
export type BufferConfig = z.output<typeof bufferConfigSchema>;

export const segmentBytesOf = ({ bytesMax, segmentBytes }: Pick<BufferConfig, 'bytesMax' | 'segmentBytes'>): number =>
  Math.min(segmentBytes, Math.floor(bytesMax / SEGMENTS_MIN));

/**
 * Group commit settings: with `wear: low`, a sync waits up to 500 ms for 32 KiB. Flash wear depends on the number of syncs, since
 * each writes at least a 4 KiB page and erases far more. A backlog reaches 32 KiB at once and is not delayed.
 */
const gatheringOf = ({ wear }: Pick<BufferConfig, 'wear'>): Pick<LogOptions, 'groupDelayMs' | 'groupDelayBytesMax'> =>
  wear === 'low' ? { groupDelayMs: 500, groupDelayBytesMax: 32 * 1024 } : {};

/** Options for the buffer's log. It always rejects when full; the gateway applies other overflow policies, which need decoding. */
export const logOptionsOf = (config: BufferConfig): Omit<LogOptions, 'directory'> => ({
  atBound: 'reject',
  bytesMax: config.bytesMax,
  segmentBytes: segmentBytesOf(config),
  ...gatheringOf(config),
});

/** When to sync the buffer. One sync writes at most a quarter of a segment, so that size limits are checked between syncs. */
export const syncOptionsOf = (config: BufferConfig): { syncMs: number; groupBytesMax: number } => ({
  syncMs: 10_000,
  groupBytesMax: segmentBytesOf(config) / 4,
});

export const LOW_WEAR =
  'buffer.wear is low: readings are fetched every 2 s and synced every 10 s; the brokers keep them until they are stored';
