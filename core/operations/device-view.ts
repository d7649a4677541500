import { z } from 'zod';
import { operation } from '../clients/gateway-client/index.ts';
import { unreadTopicSchema } from '../inputs/unread-topics.ts';
import { deviceMetaSchema, pollStateSchema } from '../protocol/device-meta.ts';
import { countedIssueSchema } from '../protocol/devices/decoded.ts';
import { whereQuerySchema } from '../protocol/devices/device-labels.ts';
import { DEVICE_SORTS } from '../protocol/devices/listing.ts';
import { metricSettingSchema } from '../protocol/devices/metric-settings.ts';
import { NUMBER_KINDS } from '../protocol/devices/number-kinds.ts';
import { DEVICE_STATES } from '../protocol/devices/selector.ts';
import { rejectionSchema } from '../protocol/mqtt/trace.ts';
import { FIELD_ROLES } from '../protocol/payload/types.ts';
import { isMeshName } from '../protocol/topics.ts';

/* The one view of a device. A gateway joins it from the live state, the accounts, the labels and the store; every client shows it as it is. */

const byMetric = <Value extends z.ZodType>(value: Value) => z.record(z.string(), value).optional();
const names = z.array(z.string()).optional();
const mark = z.literal(true).optional();

/** A device's live state, merged from all gateways. */
export const deviceSnapshotSchema = z.object({
  site: z.string(),
  device: z.string(),
  availability: z.enum(['online', 'offline']).optional().describe('Absent if the device publishes none.'),
  meta: deviceMetaSchema.optional(),
  lastSeenMs: z.number().optional().describe('When its last reading arrived, in epoch ms.'),
  liveness: z
    .enum(['reporting', 'silent', 'away'])
    .optional()
    .describe('Absent if the device has sent nothing at all.'),
  silence: z
    .object({
      limitMs: z.number().nullable().describe('Null if silence proves nothing, as with a door contact.'),
      intervalMs: z.number().optional().describe('The usual time between readings.'),
      source: z.enum(['set', 'declared', 'learned']),
    })
    .optional()
    .describe('How long the device may send nothing before it counts as silent.'),
  overdue: names.describe('The metrics that have stopped arriving although the device went on reporting.'),
  alarmAfterMs: z.number().optional().describe('The silence after which a rule fires. Only for a single device.'),
  metrics: z
    .record(z.string(), z.union([z.number(), z.boolean(), z.string(), z.null()]))
    .describe('The newest value of each metric; null while its sensor is unavailable.'),
  input: z.string().optional().describe("The decoder of a device that publishes on its firmware's own topics."),
  address: z.string().optional().describe('Where on/off commands go, once the device has reported a switch.'),
  route: z
    .object({ from: z.string(), to: z.string(), named: z.string() })
    .optional()
    .describe('Behind a bridge, commands for the address `from` go to `to`, its id. `named` has its present name.'),
  rule: z.string().optional().describe("The topic of the input rule that last read the device's messages."),
  units: byMetric(z.string()).describe('The units that differ from the built-in table. An unknown unit is empty.'),
  guessedUnits: names.describe('The metrics whose unit nobody has stated or confirmed, including the unknown ones.'),
  labels: byMetric(z.string()).describe("The user's label for a metric, or else the device's own name for it."),
  states: byMetric(z.string()).describe('The words for true and false, such as `open/closed`.'),
  roles: byMetric(z.enum(FIELD_ROLES)).describe('Ordinary measurements have no entry.'),
  kinds: byMetric(z.enum(NUMBER_KINDS)).describe('The kinds that the user or the device has stated.'),
  issues: z.array(countedIssueSchema).optional().describe('Fields that were not stored as sent, the latest first.'),
  settings: byMetric(metricSettingSchema).describe("The user's settings. `units`, `labels` and `roles` follow them."),
  raw: byMetric(z.number()).describe('The value as it was sent, if calibration or the valid range changed it.'),
  outOfRange: byMetric(countedIssueSchema).describe('Counts of values outside the valid range, also in `issues`.'),
  batteries: byMetric(z.enum(['percent', 'volts', 'lithium', 'lithium-ion', 'pack'])).describe(
    'The scale, where the value alone is ambiguous.',
  ),
});
export type DeviceSnapshot = z.output<typeof deviceSnapshotSchema>;

export const deviceSchema = deviceSnapshotSchema
  .extend({
    name: z.string().describe('For display: the label, or else the name that the device reports, or else `device`.'),
    label: z.string().optional(),
    location: z.string().optional(),
    attributes: z.record(z.string(), z.string()).optional(),
    state: z.enum(DEVICE_STATES).exclude(['alarm']).describe('`never`: it has sent no reading.'),
    account: z
      .enum(['registered', 'derived', 'locked-out', 'none'])
      .describe('`derived`: flashed or simulated, with a password from the site key. `none`: it has no login.'),
    ownName: z.string().optional().describe('The name in its login and topics, if it was renamed.'),
    topic: z.string().describe("Its topic for readings in Lattice's own format."),
    certificateExpiresAt: z.string().optional().describe('When its client certificate expires. Only for operators.'),
    simulated: mark.describe('Last used by `lattice sim`, and not added as a device.'),
    isHub: mark.describe("An account that only publishes for other devices, such as zigbee2mqtt's."),
    poll: pollStateSchema.optional(),
    tsMs: z.number().optional().describe('The timestamp of its last reading, if this gateway ingested it.'),
    older: names.describe('The metrics that were not in its last reading.'),
    importedUntilMs: z.number().optional().describe('If it has only imported history: the time of `metrics`.'),
  })
  .meta({ id: 'Device' });
export type Device = z.output<typeof deviceSchema>;

export const deviceFilterSchema = z.object({
  where: whereQuerySchema,
  state: z
    .enum([...DEVICE_STATES, 'not-online'])
    .optional()
    .describe('`alarm`: it has a firing alert. `not-online`: silent or offline.'),
  battery: z
    .union([z.literal('low'), z.coerce.number().gt(0).max(100)], 'must be `low`, or a percentage')
    .optional()
    .describe('`low`, or a percentage that the charge is below. A battery without a percentage passes if it is low.'),
});
export type DeviceFilter = z.output<typeof deviceFilterSchema>;

export const deviceQuerySchema = deviceFilterSchema.extend({
  search: z.string().max(1_000).optional().describe('Words that must all occur, and then terms as in `where`.'),
  location: z.string().optional().describe('Only this location. If empty, only the devices without one.'),
  tests: z.enum(['omit', 'last']).optional().describe('What to do with simulated devices that have no location.'),
  imported: z
    .enum(['current', 'cached', 'omit'])
    .optional()
    .describe(
      'Devices that have only imported history need a query of the store. Default: `current`. `cached` suits a client that polls: a new device may take 15 s to appear, and there are no notes.',
    ),
  sort: z.enum(DEVICE_SORTS).optional().describe('Default: by `device`. Missing values come last in either order.'),
  order: z.enum(['asc', 'desc']).optional(),
  limit: z.coerce.number().int().min(0).optional().describe('Default: 1,000.'),
  offset: z.coerce.number().int().min(0).optional(),
  all: z
    .preprocess((text) => text === 'true', z.boolean())
    .optional()
    .describe('No limit.'),
  brief: z.stringbool().optional().describe('Leaves out the values, their details, `meta` and `silence`.'),
});
export type DeviceQuery = z.output<typeof deviceQuerySchema>;

const lacks = z
  .array(z.enum(['labels', 'imported']))
  .describe('What is missing, because there is no quorum or the store did not respond.');

const devicePageSchema = z
  .object({
    total: z.int().describe('The devices that match, on all pages.'),
    devices: z.array(deviceSchema),
    replacedLogins: names.describe('Replaced sensors, which are not listed, but can still log in.'),
    otherSites: names.describe('Up to 20 other site names under which devices report here.'),
    lacks,
  })
  .meta({ id: 'DevicePage' });
export type DevicePage = z.output<typeof devicePageSchema>;

const originSchema = z
  .object({
    kind: z.enum(['metric', 'shadow', 'sensor', 'program']),
    name: z.string(),
    option: z.string().optional().describe("A metric's option, such as `offset`, or the path inside a shadow setting."),
    value: z.json().describe('For a sensor, whether the Pi has it.'),
    profile: z.string().optional().describe("The profile that it comes from. Absent if it is the device's own."),
    overrides: z.array(z.string()).describe('The other matching profiles that set it.'),
  })
  .meta({ id: 'ValueOrigin' });
export type ValueOrigin = z.output<typeof originSchema>;

const deviceDetailsSchema = z.object({
  device: deviceSchema,
  isUnwatched: z.boolean().describe('It has values that no alert sees: imported, or written directly to the store.'),
  assumedUnits: z
    .array(z.object({ metric: z.string(), unit: z.string().optional() }))
    .describe('The metrics whose unit is guessed from the name, or unknown.'),
  profiles: z.array(z.string()).optional().describe('The profiles that it matches, with the one that wins first.'),
  origins: z.array(originSchema).optional().describe('With `profiles`: where each of its settings comes from.'),
  unread: z.array(unreadTopicSchema).describe('Topics of its account that nothing reads.'),
  oversized: z.array(rejectionSchema).describe('Its messages that were refused as too large.'),
  lacks,
});
export type DeviceDetails = z.output<typeof deviceDetailsSchema>;

export const LIST_TIMEOUT_MS = 60_000;
const siteName = z.string().refine(isMeshName, 'must be the name of a site').optional();

export const DEVICE_VIEW = {
  page: operation('GET /device-list', "A page of one site's devices, with the total and notes on what is not listed.", {
    scope: 'filter',
    console: true,
    timeoutMs: LIST_TIMEOUT_MS,
    query: deviceQuerySchema.extend({
      site: siteName.describe('Another site whose devices report here, as over a bridge.'),
      names: z.string().optional().describe('Only these devices, separated by commas. Also finds replaced sensors.'),
    }),
    response: devicePageSchema,
  }),
  details: operation('GET /device-details', 'Find a device by its name or label, with notes on its values.', {
    scope: 'filter',
    console: true,
    query: z.object({ name: z.string().min(1).max(256), site: siteName }),
    response: deviceDetailsSchema,
  }),
};
