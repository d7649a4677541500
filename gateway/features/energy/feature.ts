import type { Sees } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import type { Quota } from '../../../core/base/structures/index.ts';
import {
  ancestorsOf,
  type Meter,
  meterId,
  NESTING_ROLES,
  periodsOf,
  timeMsOf,
  treeOf,
} from '../../../core/history/index.ts';
import { quotasOf } from '../../../core/net/http/index.ts';
import { METERS, meterSchema } from '../../../core/operations/energy.ts';
import { storedName } from '../../../core/protocol/index.ts';
import { revisionQuery } from '../../../core/protocol/records.ts';
import { actorOf, adminAccess, type Route, router, writeBack } from '../../api/index.ts';
import { assertRevision, revisionOf, section, withRevision } from '../../collections/index.ts';
import { factsOf, openSource, storedMetric } from '../../history/index.ts';
import { defineFeature, type Needs, plannedSetting } from '../../wiring/index.ts';
import { openStored, readOnce } from '../consumption/index.ts';
import { siteViewOf } from '../export/site-view.ts';
import { balanceOf } from './balance.ts';
import { checkMeter } from './check.ts';
import { METER_LIST } from './collection.ts';
import { windowsBetween, windowsOf } from './windows.ts';

const METERS_MAX = 100;
const BALANCES_MAX = 16;
const READ_TIMEOUT_MS = 1_000;

const NEEDS = ['collections', 'connected', 'decoding', 'devices', 'metrics', 'settings', 'state'] as const;
type Given = Needs<(typeof NEEDS)[number]>;

/** The meters' roles, and the balance that the Energy page shows. */
export const energy = defineFeature({
  name: 'energy',
  needs: NEEDS,
  start: (site) => ({
    routes: (app) =>
      serve(router(app, adminAccess(site.config)), site, quotasOf(app).of('energy balances', BALANCES_MAX)),
    sections: [metersSection(site)],
  }),
});

const metersSection = (site: Given) =>
  section({
    key: 'meters',
    follows: ['metrics', 'profiles'],
    schema: meterSchema.strict(),
    max: METERS_MAX,
    idOf: meterId,
    read: async () => (await site.collections.of(METER_LIST).get()) ?? [],
    // The order decides which meter bears the standing charge.
    order: (all) => all,
    async check(meter, plan) {
      await checkMeter(site, meter, plannedSetting({ ...site, plan }, meter.device, meter.metric)?.unit, true);
      return withMeter([...plan.after<Meter>('meters').values()], meter) && meter;
    },
    refs: (meter) => [meter],
    write: (meter, call) => call(METERS.set, { body: { ...meter, mayWait: true } }),
    remove: ({ device, metric }, call) => call(METERS.remove, { body: { device, metric } }),
  });

function serve(route: Route, site: Given, running: Quota): void {
  const change = async (act: string, details: Record<string, string>, edit: (all: Meter[]) => Meter[]) => ({
    meters: shown(await site.collections.of(METER_LIST).change('', { act, details }, (all = []) => edit(all))),
  });
  route(METERS.list, async ({ sees }) => ({ meters: shown(await readMeters(site, sees), sees) }));
  route(
    METERS.set,
    async ({ body: { unit, mayWait, ...body }, query }, request) => {
      const access = { ...site.config, clock: site.clock };
      for (const key of body.parent ? [body, body.parent] : [body])
        key.metric = await storedMetric(access, key.device, key.metric, site.devices.entry(key.device)?.metrics);
      await checkMeter(site, body, unit, mayWait);
      const details = {
        meter: meterId(body),
        as: body.role,
        ...(body.parent && { parent: meterId(body.parent) }),
        ...(body.retired && { retired: body.retired }),
      };
      const save = () =>
        change(METERS.set.audit, { ...details, ...(unit && { unit }), ...actorOf(request) }, (all) =>
          withMeter(unchanged(all, meterId(body), query.revision), body),
        );
      if (unit === undefined) return save();
      // The role is saved after the unit is checked and before it is set, so that a refusal of either changes nothing.
      await site.metrics()?.set(body.device, { metric: body.metric, unit }, (set) => save().then(set));
      return { meters: shown(await readMeters(site)) };
    },
    writeBack({ view: revisionQuery }),
  );
  route(METERS.remove, ({ body, query }, request) =>
    change(METERS.remove.audit, { meter: meterId(body), ...actorOf(request) }, (all) => {
      const id = storedName(meterId(body), all.map(meterId));
      const left = treeOf(unchanged(all, id, query.revision), (meter) => meterId(meter) !== id);
      if (left.length < all.length) return left;
      throw new LatticeError('USAGE', `${meterId(body)} has no role.`);
    }),
  );
  route(METERS.balance, async ({ query: { period, date, from, to, through }, sees, user }, _, reply) => {
    if (from ? period || date || (to && through) : to || through)
      throw new LatticeError('USAGE', 'Give either "from" with one of "through" and "to", or "period" and "date".');
    if (reply.raw.destroyed || !running.takeUntilClosed(reply.raw, user))
      throw new LatticeError('UNREACHABLE', `${BALANCES_MAX} balances are being computed already.`);
    const view = await siteViewOf(site);
    const [meters, prices] = await Promise.all([readMeters(site, sees), view.prices?.()]);
    const [{ timeZone, calibrations }, nowMs] = [view, Math.floor(view.clock.wallMs())];
    const msOf = (day = 'now'): number => timeMsOf('date', day, timeZone, nowMs);
    const toMs = to ? msOf(to) : periodsOf('1d', timeZone).at(msOf(through)).toMs;
    const [now, before] = from
      ? windowsBetween({ fromMs: msOf(from), toMs }, timeZone, nowMs)
      : windowsOf(period ?? 'month', msOf(date), timeZone, nowMs);
    const [{ source, readers }, { stored, storedDays, close }] = [openSource(view), openStored(view)];
    const describe = (device: string, metric: string) =>
      factsOf(metric, view.device(device), view.setting(device, metric));
    const history = {
      stored: now.every === '1mo' ? stored : readOnce(stored, { fromMs: before.fromMs, toMs: now.toMs }),
      storedDays: storedDays(timeZone),
      source,
      timeZone,
      nowMs,
      sees,
      describe,
      calibrations,
      prices,
    };
    try {
      const [current, previous] = await Promise.all([
        balanceOf(history, meters, now),
        balanceOf(history, meters, before),
      ]);
      const warnings = readers.flatMap(({ warnings = [] }) => [...warnings]);
      if (prices === undefined) warnings.push('The prices cannot be read, so costs are unknown.');
      return { meters: shown(meters, sees), timeZone, toMs: now.toMs, current, previous, warnings };
    } finally {
      close();
      for (const reader of readers) reader.close();
    }
  });
}

const shown = (meters: Meter[], sees?: Sees): Meter[] => (sees ? meters : meters.map(withRevision));

/** Returns the list, or throws RECORD_CHANGED if the meter `id` no longer has this revision. */
function unchanged(all: Meter[], id: string, revision: string | undefined): Meter[] {
  assertRevision(revision, revisionOf(all.find((meter) => meterId(meter) === id)));
  return all;
}

/** Reads the meters that the user may see, with their roles. Without a quorum, it falls back to this gateway's cached copy. */
async function readMeters({ settings }: Needs<'settings'>, sees: Sees = () => true): Promise<Meter[]> {
  const { meters } = await settings.read({ timeoutMs: READ_TIMEOUT_MS }).catch(() => {
    if (settings.state === 'unloaded') throw new LatticeError('UNREACHABLE', "The meters' roles are not loaded yet.");
    return settings.record;
  });
  if (meters !== undefined)
    return treeOf(meters, ({ device, metric }) => sees(device, metric)).sort((a, b) =>
      meterId(a).localeCompare(meterId(b)),
    );
  throw new LatticeError('CONFIG_INVALID', "The meters' roles are damaged. Set them again; the audit log lists them.");
}

/** Adds a meter to the list, or updates it. If its role changes, its submeters are attached to its former parent. */
function withMeter(all: Meter[], meter: Meter): Meter[] {
  const isOther = (each: Meter): boolean => meterId(each) !== meterId(meter);
  const kept = treeOf(all, (each) => isOther(each) || each.role === meter.role);
  // Updates an existing meter in place, since the list's order decides which meter bears the standing charge.
  const after = kept.every(isOther) ? [...kept, meter] : kept.map((each) => (isOther(each) ? each : meter));
  const above = ancestorsOf(meter, after);
  if (meter.parent && !(NESTING_ROLES.includes(meter.role) && above[0]))
    throw new LatticeError(
      'USAGE',
      'A meter and its parent need the same role: consumer, water or gas. A consumer behind the grid meter needs no parent.',
    );
  if (above.includes(meter))
    throw new LatticeError('USAGE', 'A meter cannot be behind itself or one of its submeters.');
  if (after.length > METERS_MAX) throw new LatticeError('USAGE', `${METERS_MAX} meters can have a role.`);
  return after;
}
