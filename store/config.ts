import { z } from 'zod';
import { accountSchema, hasKeys, KEYS_REQUIRED, keySourceShape } from '../core/auth/index.ts';
import { encryptionKeyFileSchema } from '../core/base/encryption/index.ts';
import { DEVICES_MAX } from '../core/base/process/index.ts';
import { PLACED_BY, storeGroupSchema } from '../core/clients/store-client/index.ts';
import { tlsSchema } from '../core/net/tls/index.ts';
import { brokerUrlSchema } from '../core/protocol/index.ts';

const MIB = 1024 * 1024;
/** The default series limit. It allows five per device: one for readings, two for rollups, one for its label and one for an alert. */
const SERIES_MAX = 5 * DEVICES_MAX;

export const storeLimitsSchema = z.strictObject({
  bodyBytesMax: z.int().min(1024).default(25_000_000).describe('Largest request body after decompression.'),
  writeQueueBytesMax: z
    .int()
    .min(1024)
    .default(64 * MIB)
    .describe('Writes waiting for the disk; more get HTTP 503.'),
  seriesMax: z
    .int()
    .min(1)
    .default(SERIES_MAX)
    .describe(
      'Series (about 500 B of RAM each); more are quarantined. As many again may belong to devices that have been silent for a day. Default: 100,000 to 1,250,000, by memory.',
    ),
  newSeriesPerHourMax: z
    .int()
    .min(1)
    .default(SERIES_MAX)
    .describe('New series per hour; more are quarantined. Default: 100,000 to 1,250,000, by memory.'),
  fieldsPerMeasurementMax: z.int().min(1).max(65_536).default(25_000).describe('Fields per measurement.'),
  headBytesMax: z
    .int()
    .min(64 * 1024)
    .default(24 * MIB)
    .describe('Memory for points before a flush; up to twice this during one.'),
  cacheBytesMax: z
    .int()
    .min(0)
    .default(24 * MIB)
    .describe('Query cache of decompressed points.'),
  malformedReportedMax: z.int().min(1).default(20).describe('Malformed lines reported per request.'),
  queryMsMax: z.int().min(1).default(300_000).describe('Query timeout.'),
  queryMemoryBytesMax: z
    .int()
    .min(MIB)
    .default(128 * MIB)
    .describe('Memory of all queries together; one query may use three quarters.'),
  queryRowsMax: z.int().min(1).default(1_000_000).describe('Rows of ten columns a query may hold in memory.'),
  queryPointsMax: z
    .int()
    .min(1)
    .default(1_000 * DEVICES_MAX)
    .describe('Rows a statement may read from disk. Default: 20 to 250 million, by memory.'),
  gatherBytesMax: z
    .int()
    .min(1024)
    .default(128 * MIB)
    .describe('Raw points a statement may fetch from other stores of the cluster.'),
  queryBucketsMax: z.int().min(1).default(500_000).describe('Time buckets per series in a statement.'),
});
export type StoreLimits = z.output<typeof storeLimitsSchema>;

const fieldsSchema = z.strictObject({
  site: z.string().min(1).max(64).describe('Site whose accounts may log in.'),
  dataDir: z.string().min(1).describe("Directory for this store's data."),
  encryptionKeyFile: encryptionKeyFileSchema,
  listen: z
    .strictObject({
      host: z.string().default('127.0.0.1').describe('Address to bind.'),
      port: z.int().min(0).max(65_535).describe('TCP port; 0 picks a free one.'),
    })
    .describe('HTTP listener.'),
  database: z.string().min(1).default('lattice').describe('Database created at startup if missing.'),
  ...keySourceShape,
  accounts: z.array(accountSchema).default([]).describe('User accounts that may log in.'),
  brokers: z.array(brokerUrlSchema).default([]).describe('Brokers from which the store receives account changes.'),
  tls: tlsSchema,
  admin: z
    .strictObject({
      localOnly: z
        .boolean()
        .default(false)
        .describe(
          "Accept requests for backups only from this machine and the group's. `up` and `serve` copy the gateway's value.",
        ),
    })
    .prefault({})
    .describe('Remote administration.'),
  limits: storeLimitsSchema.prefault({}).describe('Resource limits.'),
  group: storeGroupSchema
    .extend({
      name: z.string().describe("This store's name in `members`."),
      placedBy: z.string().min(1).default(PLACED_BY).describe('Tag to shard by; gateways need `device`.'),
    })
    .refine(({ name, members }) => members.some((member) => member.name === name), 'name must be one of the members')
    .optional()
    .describe('Sharding and replication across stores. Default: this store holds all data.'),
  retention: z
    .strictObject({
      durationHours: z.number().positive().optional().describe('Default retention policy; forever if unset.'),
      checkIntervalMs: z.int().min(1_000).default(600_000).describe('Interval between retention checks.'),
    })
    .prefault({})
    .describe('Deletion of old points.'),
});
export const storeConfigSchema = fieldsSchema.refine(hasKeys, KEYS_REQUIRED);
export type StoreProcessConfig = z.output<typeof storeConfigSchema>;
