import { type Checklist, SETTINGS } from '../../../core/operations/settings.ts';
import { isProbe, SIMULATOR } from '../../../core/protocol/index.ts';
import type { UnitSystem } from '../../../core/protocol/units/index.ts';
import { adminAccess, router } from '../../api/index.ts';
import { SITE_SETTINGS } from '../../settings/index.ts';
import { defineFeature, type Needs, type Running } from '../../wiring/index.ts';
import { ALERT_RULES, HEARTBEAT } from '../alerts/index.ts';
import { CONTACTS, targetsOf } from '../notifications/index.ts';
import { RECOVERY_CODES, recoveryCodes } from '../users/recovery-codes.ts';

declare module '../../wiring/feature.ts' {
  interface Provided {
    isChecklistShown: () => boolean;
  }
}

/** A site with more devices is not new, even if all are simulated. */
const NEW_DEVICES_MAX = 100;
const US_ZONE =
  /^US\/|\/(New_York|Chicago|Denver|Los_Angeles|Phoenix|Detroit|Boise|Indiana|Kentucky|Louisville|North_Dakota|Menominee|Anchorage|Juneau|Honolulu)/;

/** Guesses the unit system from the time zone. A browser's language is no guide, since en-US is common all over the world. */
const unitsOfZone = (timeZone: string): UnitSystem => (US_ZONE.test(timeZone) ? 'us' : 'metric');

const NEEDS = [
  'authenticator',
  'collections',
  'connected',
  'deps',
  'devices',
  'leaderTasks',
  'notifications',
  'settings',
] as const;
type Given = Needs<(typeof NEEDS)[number]>;

/**
 * The setup checklist on the console's Home page. Only its visibility is stored; whether each step is done is derived from the site's
 * state.
 */
export const checklist = defineFeature({ name: 'checklist', needs: NEEDS, start });

function start(site: Given): Running | undefined {
  const { config, collections, settings } = site;
  if (!config.admin) return undefined;
  // Only `lattice serve` sets `config.machines`. The demo and hand-written configurations never count as new sites.
  let isEstablished = config.machines === undefined;
  const isNew = (): boolean => {
    isEstablished ||= Boolean(site.connected()?.directory) || hasDevice(site, NEW_DEVICES_MAX);
    return !isEstablished;
  };
  const routes: Running['routes'] = (app) =>
    router(app, adminAccess(config))(SETTINGS.checklist, async ({ body }) => {
      const steps = await stepsOf(site, body.timeZone);
      const isOpen = Object.values(steps.done).includes(false) || !steps.hasHeartbeat;
      const next = (saved: unknown) => isOpen && (body.isShown ?? (saved ?? isNew()) === true);
      return { ...steps, isShown: await collections.of(SITE_SETTINGS).change('checklist', undefined, next) };
    });
  return { routes, provides: { isChecklistShown: () => settings.record.hasChecklist ?? isNew() } };
}

/** Whether a real device has reported, or there are more than `othersMax` of any kind. It stops early, since Home waits for it. */
function hasDevice({ devices }: Needs<'devices'>, othersMax = Infinity): boolean {
  let others = 0;
  for (const name of devices.eachName()) {
    const { lastSeenMs, meta } = devices.entry(name) ?? {};
    const isReal = lastSeenMs !== undefined && !isProbe(name) && meta?.manufacturer !== SIMULATOR;
    if (isReal || ++others > othersMax) return true;
  }
  return false;
}

async function stepsOf(site: Given, callerZone: string | undefined): Promise<Omit<Checklist, 'isShown'>> {
  const { collections, settings, leaderTasks, clock } = site;
  const { directory } = site.authenticator;
  const [{ saved }, contacts, rules, heartbeat, backups, codes] = await Promise.all([
    settings.read(),
    collections.of(CONTACTS).read(),
    collections.of(ALERT_RULES).read(),
    collections.of(HEARTBEAT).read(),
    leaderTasks.backups?.view(),
    recoveryCodes(collections.of(RECOVERY_CODES), clock, directory).valid(),
  ]);
  const fixedZone = site.config.timeZone && settings.current.timeZone;
  const recipients = site.notifications()?.contacts;
  const done = {
    login: [...directory.users.values()].some(({ username, role }) => role === 'operator' && username !== 'operator'),
    region: (fixedZone ? saved.units : saved.timeZone) !== undefined,
    phone: contacts.records.size > 0,
    device: hasDevice(site),
    alarm: [...rules.records.values()].some((rule) => (recipients?.named(targetsOf(rule)).length ?? 0) > 1),
    backup: backups !== undefined && !backups.asksForCopy && !backups.needsSheet,
    recoveryCode: codes.size > 0,
  };
  const timeZone = callerZone && (fixedZone ?? callerZone);
  const region = timeZone ? { timeZone, units: saved.units ?? unitsOfZone(timeZone) } : undefined;
  return { done, hasHeartbeat: heartbeat.records.size > 0, fixedZone, region, dhcp: site.deps.network?.().dhcp };
}
