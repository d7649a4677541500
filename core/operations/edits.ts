import { z } from 'zod';
import { operation } from '../clients/gateway-client/index.ts';
import { erasureSchema } from '../history/erasure.ts';
import { meshName, ofDevice } from './devices.ts';
import { storedUnits, typedLimit } from './limits.ts';

const change = { console: true, isSelfAudited: true, timeoutMs: 80_000 } as const;
const patterns = z.array(z.string().min(1).max(200)).min(1).max(1_000).optional();
const dryRun = z.boolean().default(false).describe('Only say what would change.');
const started = {
  id: z.string().optional().describe('The edit that was started; absent for a dry run, or if nothing matches.'),
  notes: z.array(z.string()).describe('What cannot be done, or is done differently than one might expect.'),
};

const deleteRequest = z.strictObject({
  device: patterns.describe('Names or `*` patterns.'),
  metric: patterns.describe('Names or `*` patterns. Default: whole readings.'),
  from: z.string().max(100).optional().describe("A time without an offset is in the site's time zone."),
  to: z.string().max(100).optional().describe('Not included. Default: now.'),
  value: z.number().optional(),
  above: z.number().optional(),
  below: z.number().optional(),
  dryRun,
});
const typedDeleteRequest = deleteRequest.extend({
  value: typedLimit.optional(),
  above: typedLimit.optional(),
  below: typedLimit.optional(),
  storedUnits,
});
export type DeleteRequest = z.output<typeof deleteRequest>;

const match = z.object({
  metric: z.string().optional().describe('Absent for whole readings.'),
  devices: z.array(z.string()),
  count: z.number(),
  firstMs: z.number().optional(),
  lastMs: z.number().optional(),
  samples: z.array(z.string()),
  expiredHours: z.number().describe('Hourly rollups that match and are older than the raw readings.'),
});
export type DeleteMatch = z.output<typeof match>;
const deleteResponse = z.object({ ...started, timeZone: z.string(), matches: z.array(match) });
export type DeleteResponse = z.output<typeof deleteResponse>;

const mergeRequest = z.strictObject({
  to: meshName.describe('The device that replaces it.'),
  keep: z.enum(['new', 'old']).default('new').describe('The name under which both histories continue.'),
  interleave: z.boolean().default(false).describe('Merge even if the histories overlap in time.'),
  dryRun,
});
export type MergeRequest = z.output<typeof mergeRequest>;
const moveResponse = z
  .object({ ...started, device: z.string().describe('The name of the result.') })
  .meta({ id: 'MoveResult' });
export type MoveResponse = z.output<typeof moveResponse>;

const edit = z.object({
  id: z.string(),
  summary: z.string(),
  state: z
    .enum(['running', 'waiting', 'done'])
    .describe('`waiting`: done as far as possible; it finishes by itself when `waitingFor` is resolved.'),
  progress: z.string().optional(),
  waitingFor: z.array(z.string()),
  deletes: z
    .object({ devices: z.array(z.string()), fromMs: z.number(), toMs: z.number() })
    .optional()
    .describe('The device patterns and time range of a deletion.'),
});
export type EditView = z.output<typeof edit>;

const logged = {
  id: z.string(),
  atMs: z.number(),
  summary: z.string(),
  /**
   * The edit's time and the clock's offset at each broker, for each era (period between clock steps). Readings have no receipts for an edit
   * without it.
   */
  eras: z.record(z.string(), z.tuple([z.number(), z.number()])).exactOptional(),
};
export const deletionSchema = erasureSchema.extend({
  ...logged,
  kind: z.literal('delete'),
  devices: z.array(z.string()),
});
export const moveSchema = z.object({
  ...logged,
  kind: z.enum(['rename', 'merge']),
  from: z.string(),
  to: z.string(),
  /** Set if `from` is a replaced device, whose later readings stay under its name. */
  untilMs: z.number().exactOptional(),
  /** Only readings from this time on are moved. A hub sets it for a reinstalled site, so that readings from before the reinstall stay. */
  fromMs: z.number().exactOptional(),
  /** When the moved history starts. */
  firstMs: z.number(),
  /** The devices whose messages get another name from `atMs` on: each own name, with that name. */
  names: z.array(z.tuple([z.string(), z.string()])),
  /** The replaced sensor's login, which is revoked once the rules have moved. */
  revokes: z.string().exactOptional(),
  by: z.string(),
});

export const EDITS = {
  delete: operation('POST /data/delete', 'Delete readings or single values, with their rollups, from every store.', {
    ...change,
    audit: 'data.delete',
    body: typedDeleteRequest,
    response: deleteResponse,
  }),
  rename: operation('POST /devices/:site/:device/rename', 'Rename a device, with its history, settings and rules.', {
    ...ofDevice,
    ...change,
    audit: 'device.rename',
    body: z.strictObject({ to: meshName, dryRun }),
    response: moveResponse,
  }),
  merge: operation('POST /devices/:site/:device/merge', "Join a replaced device's history with its successor's.", {
    ...ofDevice,
    ...change,
    audit: 'device.merge',
    body: mergeRequest,
    response: moveResponse,
  }),
  log: operation('GET /data/edits/log', 'List the edits in full, for commands that write readings to a store.', {
    access: 'operator',
    response: z.array(
      z.object({
        edit: z.discriminatedUnion('kind', [deletionSchema, moveSchema]),
        isDone: z.boolean(),
        driver: z.string().optional(),
        isVacated: z.boolean().optional().describe('No device has the name that this move left.'),
      }),
    ),
  }),
  list: operation('GET /data/edits', 'List unfinished and recent deletions, renames and merges.', {
    console: true,
    response: z.object({
      edits: z.array(edit),
      renamed: z
        .array(z.tuple([z.string(), z.string()]))
        .describe('Each own name, as in topics, with its present name.'),
    }),
  }),
};
