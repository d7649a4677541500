import { DEVICES_MAX } from '../../../core/base/process/index.ts';
import { DEVICES } from '../../../core/operations/devices.ts';
import { selects } from '../../../core/protocol/devices/selector.ts';
import { locationKey } from '../../../core/protocol/locations.ts';
import { limitsIn } from '../../../core/protocol/units/limits.ts';
import { type WritesOfMove, writeLabelPoints } from '../../admin/index.ts';
import { actorOf } from '../../api/audit.ts';
import { adminAccess, router } from '../../api/index.ts';
import { own } from '../../devices/registry/quantity.ts';
import {
  assertDevice,
  defineFeature,
  importedAmong,
  type Needs,
  type Running,
  TypedLimits,
} from '../../wiring/index.ts';
import { listBatteries } from '../alerts/index.ts';
import { accountRoutes } from './account-routes.ts';
import { batchRoutes } from './batch-routes.ts';
import { KeptList } from './kept-list.ts';
import { assertNoTwin } from './known-names.ts';
import { warnOfNames } from './name-warnings.ts';
import { reserveName } from './new-name.ts';
import { deviceRoutes } from './routes.ts';
import { labelsSection } from './section.ts';
import { DeviceView } from './view.ts';
import { viewRoutes } from './view-routes.ts';

const ADVICE = {
  devices: 'more are stored, but cost more CPU: add memory or a node',
  documents: 'further devices are stored, but not listed: remove retired ones, or raise gateway.state.docsMax',
  dedup: 'retries and gaps of evicted ones go unnoticed: add memory',
  changes: 'more are not ranked: add memory or a node',
};

const NEEDS = [
  'admin',
  'alerts',
  'authenticator',
  'cluster',
  'collections',
  'copies',
  'deps',
  'devices',
  'features',
  'fleet',
  'inputRules',
  'inspector',
  'metrics',
  'originsOf',
  'readings',
  'requestAudit',
  'settings',
  'state',
  'store',
] as const;
type Given = Needs<(typeof NEEDS)[number]>;

/** The devices' logins, labels and locations. The leader copies the labels to the stores, for Grafana. */
export const devices = defineFeature({ name: 'devices', needs: NEEDS, start });

function start(parts: Given): Running {
  const { config, clock, log, cluster, admin, collections, devices, fleet, readings, state, store, copies } = parts;
  const [{ site }, { docsMax }, { agreement }] = [config, config.state, cluster];
  const stopped = new AbortController();
  const view = new DeviceView(parts);
  const kept = new KeptList(parts, view);
  let tenure: AbortController | undefined;
  const unsubscribe = agreement.onLeadership((token) => {
    tenure?.abort();
    if (token === undefined) return;
    tenure = new AbortController();
    const labels = { site, group: agreement.coordinator, devices: state.devices, clock, log };
    for (const each of [store, ...copies]) void writeLabelPoints({ ...labels, store: each }, tenure.signal);
  });
  return {
    routes(app) {
      warnOfNames(app, async (names, use, imports) => {
        const own = names.map((name) => (name.startsWith(`${site}/`) ? name.slice(site.length + 1) : name));
        for (const name of use === 'own' ? own : []) await assertNoTwin(parts, name);
        const imported = imports ? await importedAmong(parts, own) : [];
        const warning = devices.warning(
          own.filter((name) => !imported.includes(name)),
          use,
        );
        if (imports === 'taken' || imported.length === 0) return warning;
        return `${imported[0]} has only imported history, which alerts, automations and formulas ignore. ${warning}`.trim();
      });
      const writesOfMove =
        (user: string): WritesOfMove =>
        (change) => {
          checkLimits(user, change);
          return parts.alerts()?.writesOfMove(change) ?? [];
        };
      /** Throws USAGE for an attribute that becomes a rule's limit, and lacks its unit or has a wrong one. */
      const checkLimits = (user: string, { device, before, after }: Parameters<WritesOfMove>[0]): void => {
        for (const { when, until = '', selector } of parts.alerts()?.state.rules.values() ?? []) {
          const covers = (facts: typeof after): boolean =>
            selects(selector, device, { ...devices.factsOf(device), ...facts });
          for (const limit of [when, until].filter((text) => text.includes('@') && covers(after)).flatMap(limitsIn)) {
            const [old, text] = [before, after].map((facts) =>
              own(facts.attributes, locationKey(limit.attribute ?? '')),
            );
            if (text !== old || !covers(before)) new TypedLimits(parts, { user }).checkAttribute(limit, device, text);
          }
        }
      };
      accountRoutes(app, parts);
      batchRoutes(app, parts, writesOfMove, checkLimits);
      deviceRoutes(
        app,
        admin,
        (directory, own) => assertDevice(parts, directory, own),
        fleet.names,
        writesOfMove,
        devices.labels,
      );
      router(app, adminAccess(config))(DEVICES.reserve, ({ body }, request) =>
        reserveName(parts, body, actorOf(request)),
      );
      router(app)(DEVICES.batteries, async ({ query, sees }) => {
        await devices.labels.load();
        const { total, batteries } = await listBatteries(devices.entries(), sees, query);
        return { total, batteries: batteries.map((each) => ({ ...each, ...devices.labels.labelOf(each.device) })) };
      });
      viewRoutes(router(app), parts, view, kept, stopped.signal);
      router(app)(DEVICES.name, async ({ params: { site, device }, query, sees }) => {
        if (query.isNew && !sees) await assertNoTwin(parts, device);
        return {
          ownName: devices.ownName(device, site),
          warning: sees ? '' : devices.warning([`${site}/${device}`]),
        };
      });
    },
    sections: [labelsSection(parts)],
    findings: () => state.budget.refused.problems((key) => state.devices.hasReported(key)),
    status: () => ({
      limits: [
        { name: 'devices', used: readings.live.registry.size, max: DEVICES_MAX, advice: ADVICE.devices },
        { name: 'documents', used: state.shared.sizes.docs, max: docsMax, advice: ADVICE.documents },
        { name: 'devices with sequence numbers', ...readings.recovered.dedupIndex.usage, advice: ADVICE.dedup },
        { name: 'series in changes()', ...fleet.gatherer!.changes.usage, advice: ADVICE.changes },
      ],
    }),
    async onEdit(event) {
      view.imported.forget();
      kept.forget();
      if (event.kind === 'move') {
        const { kind, from, to, untilMs } = event.move;
        const merge = kind === 'merge' && { isMerge: true, replaced: untilMs === undefined ? to : from };
        await collections.move({ ...event.move, kind: 'device', ...merge });
      }
      if (event.kind === 'siteMove') await collections.move({ ...event, kind: 'device', by: `site ${event.site}` });
      if (event.kind === 'remove' && event.site === site) await collections.release(event.device, 'removed');
    },
    stop() {
      stopped.abort();
      kept.forget();
      unsubscribe();
      tenure?.abort();
    },
  };
}
