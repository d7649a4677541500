import { z } from 'zod';
import { accountSchema } from '../../../core/identity/index.ts';
import { PLACED_BY, storeGroupSchema } from '../../../core/store-client/index.ts';

const MIB = 1024 * 1024;

/** Bounds of the embedded store. What is beyond one is refused with a message that names it; nothing dies of it. */
export const storeLimitsSchema = z.strictObject({
  /** A body after unpacking, as influxd's max-body-size. */
  bodyBytesMax: z.int().min(1024).default(25_000_000),
  /** Bodies that wait to be durable; beyond it 503, and the sender tries again. */
  writeQueueBytesMax: z
    .int()
    .min(1024)
    .default(64 * MIB),
  /** Names take memory: some 500 bytes for each series. What is beyond either bound is quarantined and counted. */
  seriesMax: z.int().min(1).default(100_000),
  newSeriesPerHourMax: z.int().min(1).default(100_000),
  fieldsPerMeasurementMax: z.int().min(1).max(65_536).default(1_000),
  /** Points in memory before they are packed; while they are, as much again may come. */
  headBytesMax: z
    .int()
    .min(64 * 1024)
    .default(24 * MIB),
  /** Unpacked points that are kept for the next query. */
  cacheBytesMax: z
    .int()
    .min(0)
    .default(24 * MIB),
  malformedReportedMax: z.int().min(1).default(20),
  /** A query that takes longer ends with influxd's query-timeout. */
  queryMsMax: z.int().min(1).default(300_000),
  /** Rows of up to ten columns that one query may hold in memory: those of its answer, and what functions need at once. */
  queryRowsMax: z.int().min(1).default(1_000_000),
  /** Rows that one statement may read from disk. */
  queryPointsMax: z.int().min(1).default(20_000_000),
  /** Points that a statement may bring here from the other stores of a group, when they cannot compute its functions apart. */
  gatherBytesMax: z
    .int()
    .min(1024)
    .default(128 * MIB),
  /** Groups of time per series of one statement, as influxd's max-select-buckets. */
  queryBucketsMax: z.int().min(1).default(500_000),
});
export type StoreLimits = z.output<typeof storeLimitsSchema>;

/** Configuration of the process of the embedded store. */
export const storeConfigSchema = z.strictObject({
  site: z.string().min(1).max(64),
  dataDir: z.string().min(1),
  listen: z.strictObject({ host: z.string().default('127.0.0.1'), port: z.int().min(0).max(65_535) }),
  /** Made at the start if it is not there. */
  database: z.string().min(1).default('lattice'),
  siteKey: z.string().min(16),
  accounts: z.array(accountSchema).default([]),
  limits: storeLimitsSchema.prefault({}),
  /** Left out, this store has all data. */
  group: storeGroupSchema
    .extend({
      /** Of this store, among the members. */
      name: z.string(),
      /** Gateways place what they write by its device; another tag is for stores that they do not write to. */
      placedBy: z.string().min(1).default(PLACED_BY),
    })
    .refine(({ name, members }) => members.some((member) => member.name === name), 'name has to be one of the members')
    .optional(),
  retention: z
    .strictObject({
      /** How long the default policy of the database keeps points; for ever when left out. */
      durationHours: z.number().positive().optional(),
      /** How often what is older is deleted. */
      checkIntervalMs: z.int().min(1_000).default(600_000),
    })
    .prefault({}),
});
export type StoreProcessConfig = z.output<typeof storeConfigSchema>;
