import { z } from 'zod';
import { objectOf, operation } from '../gateway-client/index.ts';
import type { ActiveAlert, DeviceLabel } from '../protocol/index.ts';
import { UNIT_SYSTEMS } from '../units/index.ts';
import type { DeviceSnapshot } from './device-view.ts';

/** Worst first. `unknown`: the site has connected, but its state has not arrived in full. */
export const SITE_HEALTHS = ['silent', 'alert', 'warning', 'unknown', 'ok', 'invited', 'revoked'] as const;

const count = z.number().nonnegative();

/** Counts of the readings that a site forwards to its hub, by delivery state. An absent count is unknown. */
export const siteFiguresSchema = z.object({ backlog: count, sent: count, stored: count, missing: count }).partial();
export type SiteFigures = z.infer<typeof siteFiguresSchema>;

const summary = z.object({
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
});
export type SiteSummary = z.infer<typeof summary>;

/** A firing alert of a connected site, which only that site can acknowledge. */
export type SiteAlert = ActiveAlert & { text: string };

export interface SiteDevice extends DeviceSnapshot, DeviceLabel {
  /** Never `online` while the site is out of contact with the hub, or while the hub lacks the device's recent readings. */
  state: 'online' | 'silent' | 'offline';
  isAway?: boolean | undefined;
  /** The metrics whose value is older than the device's last reading. */
  older: string[];
  /**
   * The metrics that an earlier installation of the site sent in a different unit. `unit` is the present one, and `others` has the periods
   * with a different unit, oldest first.
   */
  unitChanges?: { metric: string; unit: string; others: { fromMs: number; toMs: number }[] }[];
}

const detail = z.object({
  site: summary,
  timeZone: z.string().optional(),
  nodes: z.array(
    z.object({ node: z.string(), version: z.string().optional(), lastContactMs: z.number(), isStale: z.boolean() }),
  ),
  problems: z.array(z.string()),
  alerts: z.array(objectOf<SiteAlert>()),
  devices: z.array(objectOf<SiteDevice>()),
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
