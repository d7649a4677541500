import { z } from 'zod';
import { operation } from '../clients/gateway-client/index.ts';
import { activeAlertSchema } from '../protocol/alerts/alert-rules.ts';
import { metricSettingSchema, NUMBER_KINDS } from '../protocol/index.ts';
import { FIELD_ROLES } from '../protocol/payload/types.ts';
import { UNIT_SYSTEMS } from '../protocol/units/index.ts';
import { deviceSnapshotSchema } from './device-view.ts';

/** Worst first. `unknown`: the site has connected, but its state has not arrived in full. */
export const SITE_HEALTHS = ['silent', 'alert', 'warning', 'unknown', 'ok', 'invited', 'revoked'] as const;

const count = z.number().nonnegative();

/** Counts of the readings that a site forwards to its hub, by delivery state. An absent count is unknown. */
export const siteFiguresSchema = z.object({ backlog: count, sent: count, stored: count, missing: count }).partial();
export type SiteFigures = z.infer<typeof siteFiguresSchema>;

const summary = z
  .object({
    name: z.string(),
    health: z.enum(SITE_HEALTHS),
    isStale: z.boolean().describe('The site is not in contact, so everything else is as of `lastContactMs`.'),
    lastContactMs: z.number().optional(),
    devices: count,
    offline: count.describe('Devices that are offline or silent.'),
    firing: count,
    headline: z.string().optional().describe('The worst alert or problem.'),
    isSendingHistory: z.boolean().optional().describe('Earlier readings or edits have yet to arrive.'),
    ...siteFiguresSchema.shape,
  })
  .meta({ id: 'SiteSummary' });
export type SiteSummary = z.infer<typeof summary>;

/** A firing alert of a connected site, which only that site can acknowledge. */
const alertSchema = activeAlertSchema.extend({ text: z.string() });
export type SiteAlert = z.infer<typeof alertSchema>;

const periods = z.array(z.object({ fromMs: z.number(), toMs: z.number() }));
const deviceSchema = deviceSnapshotSchema.extend({
  label: z.string().optional(),
  location: z.string().optional(),
  state: z
    .enum(['online', 'silent', 'offline'])
    .describe("Never `online` while the site is out of contact, or while the hub lacks the device's recent readings."),
  isAway: z.boolean().optional(),
  isHistoryOnly: z.boolean().optional().describe('It has only imported readings.'),
  // A site may give a kind of number as the role, where a total is a `counter`. The hub cuts long formulas.
  roles: z.record(z.string(), z.enum([...FIELD_ROLES, ...NUMBER_KINDS]).exclude(['total'])).optional(),
  settings: z.record(z.string(), metricSettingSchema.extend({ formula: z.string().optional() })).optional(),
  older: z.array(z.string()).describe("The metrics whose value is older than the device's last reading."),
  unitChanges: z
    .array(z.object({ metric: z.string(), unit: z.string(), others: periods }))
    .exactOptional()
    .describe('The metrics that an earlier installation sent in another `unit`, with those periods, oldest first.'),
});
export type SiteDevice = z.infer<typeof deviceSchema>;

const detail = z.object({
  site: summary,
  timeZone: z.string().optional(),
  nodes: z.array(
    z.object({ node: z.string(), version: z.string().optional(), lastContactMs: z.number(), isStale: z.boolean() }),
  ),
  problems: z.array(z.string()),
  alerts: z.array(alertSchema),
  devices: z.array(deviceSchema),
});
export type SiteDetail = z.infer<typeof detail>;

const read = { console: true, scope: 'filter' } as const;
const units = z.enum(UNIT_SYSTEMS).optional().describe("The units in the alerts' texts.");

export const SITES = {
  list: operation('GET /hub/sites', "The hub's sites, worst first.", {
    ...read,
    query: z.object({
      query: z.string().max(64).default('').describe('A part of the name.'),
      offset: z.coerce.number().int().min(0).default(0),
      limit: z.coerce.number().int().min(0).optional(),
      units,
    }),
    response: z.object({
      total: count.describe('The sites that match.'),
      counts: z.partialRecord(z.enum(SITE_HEALTHS), count),
      sites: z.array(summary),
    }),
  }),
  get: operation('GET /hub/sites/:name', 'One site with its problems, alerts, devices and latest values.', {
    ...read,
    query: z.object({ units }),
    response: detail,
  }),
};

/** The state of this hub's contact with one of its sites. The durations are measured on the monotonic clock. */
export interface SiteContact {
  quietMs: number;
  /** The site counts as silent once `quietMs`, the time since its last contact, reaches this limit. Shorter pauses are normal. */
  limitMs: number;
  /** How long this node of the hub has been running, and so able to receive the site's requests. */
  listenedMs: number;
  /**
   * The alerts that the site last reported. If `isCurrent` is false, the report is outdated or incomplete, so `firing` may lack alerts.
   * `generation` counts the site's reinstallations and restores.
   */
  alerts(): {
    firing: ReadonlyMap<string, Omit<SiteAlert, 'state'>>;
    /** The site's latest notifications of events, by id. */
    events: [string, { atMs: number; severity: NonNullable<SiteAlert['severity']>; text: string }][];
    /** The ids of the alerts that the site sent, but the hub could not parse. */
    unreadable: string[];
    generation: number;
    isCurrent: boolean;
    /** How long the site has been in contact while the hub lacks its current state. */
    statelessMs: number;
  };
}
/** The sites that are expected to report; undefined if this is no hub, or it has not loaded them yet. */
export type SiteContacts = ReadonlyMap<string, SiteContact> | undefined;
