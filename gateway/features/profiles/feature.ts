import type { Sees } from '../../../core/auth/index.ts';
import { messageOf } from '../../../core/base/errors/index.ts';
import { inSlices } from '../../../core/base/structures/index.ts';
import { serial } from '../../../core/base/structures/serial.ts';
import { MINUTE_MS, OnDemandTimer } from '../../../core/base/time/index.ts';
import { PROFILES, typedProfileSchema } from '../../../core/operations/profiles.ts';
import { programFileSchema } from '../../../core/operations/updates.ts';
import { deviceKey, looksLikeSecret } from '../../../core/protocol/index.ts';
import { follow } from '../../cluster/coordination/index.ts';
import { Collection, section } from '../../collections/index.ts';
import type { Move } from '../../edits/index.ts';
import { defineFeature, type Needs, type Running } from '../../wiring/index.ts';
import { checkedProfile, PROFILES_MAX } from './check.ts';
import { PROFILE_RECORDS } from './collection.ts';
import { type Origins, originsOf } from './origins.ts';
import { profileRoutes } from './routes.ts';

declare module '../../wiring/feature.ts' {
  interface Provided {
    /** A device's profiles, and where each of its settings comes from. Empty if it matches none. */
    originsOf(device: string, sees?: Sees): Promise<Origins>;
  }
}

/** Longer than a change is dated ahead, so that no reading still gets the earlier settings. */
const SETTLE_MS = 2_000;

const NEEDS = [
  'beforeFormula',
  'cluster',
  'collections',
  'devices',
  'fleet',
  'ownProgram',
  'readings',
  'settings',
  'shards',
  'state',
] as const;
type Given = Needs<(typeof NEEDS)[number]>;

/** Keeps the records of profiles, and copies them to where gateways apply them (gateway/metrics/profiles.ts). */
export const profiles = defineFeature({ name: 'profiles', needs: NEEDS, start });

function start(site: Given): Running {
  const { config, clock, log, cluster, collections, shards, state } = site;
  const inTurn = serial();
  let applying = Promise.resolve();
  // Always copies the newest records, so that it does not matter which gateway does it, or how often.
  const copy = (): Promise<unknown> =>
    inTurn(async () => {
      const { records: all, damaged } = await records.read();
      const names = new Set([...all.keys(), ...state.profiles.all.map(({ name }) => name)]).difference(
        new Set(damaged),
      );
      const write = (ms: number) =>
        [...names].filter((name) => state.profiles.write(name, all.get(name), ms)).length > 0;
      // An earlier turn may have copied this change too, and still be waiting for it to apply.
      applying = Promise.all([applying.catch(() => {}), state.settings.dated(write)]).then(() => {});
      return { applied: applying };
    }).then(({ applied }) => applied);
  const records = collections.add(new Collection(PROFILE_RECORDS, { ...collections.deps, onCommit: copy }));

  // The leader repairs the copy after a restore, or if a gateway died between the commit and the copy.
  let leading: AbortController | undefined;
  const repair: OnDemandTimer = new OnDemandTimer(clock, SETTLE_MS, async () => {
    if (leading === undefined) return;
    if (!shards.settings.isOpen) return repair.arm();
    await copy().catch((error) => {
      log.warn({ reason: messageOf(error) }, 'failed to apply the profiles');
      repair.arm();
    });
  });
  const stopLeading = cluster.agreement.onLeadership((token) => {
    leading?.abort();
    leading = token === undefined ? undefined : new AbortController();
    if (leading === undefined) return;
    void follow(
      { ...collections.deps, group: cluster.agreement.coordinator },
      { prefix: PROFILE_RECORDS.prefix },
      leading.signal,
      {
        unloaded: 'wait',
        saved: 'wait',
        current: ({ records }) => records.size + state.profiles.all.length > 0 && repair.arm(),
      },
    );
  });
  state.profiles.onChange((device) => device === undefined && leading && repair.arm());
  connectDevices(site);
  const tidy = followLosses(site);

  return {
    provides: { originsOf: (device, sees) => originsOf(site, device, sees) },
    routes: (app) => profileRoutes(app, site, records),
    sections: [
      section({
        key: 'profiles',
        follows: ['settings'],
        schema: typedProfileSchema,
        written: {
          schema: typedProfileSchema.extend({ program: programFileSchema.optional() }),
          of({ program, ...profile }) {
            const { file, include } = program ?? {};
            return { ...profile, program: file === undefined ? program : include ? { file, include } : file };
          },
        },
        max: PROFILES_MAX,
        idOf: ({ name }) => name,
        read: async () => [...(await records.read()).records.values()],
        check: async (profile, plan) => checkedProfile(site, profile, await records.get(profile.name), { plan }),
        write: (profile, call) => call(PROFILES.set, { body: { ...profile, storedUnits: true } }),
        remove: ({ name }, call) => call(PROFILES.remove, { params: { name } }),
        isSecret: (path) => path.startsWith('shadow.') && path.split('.').some(looksLikeSecret),
      }),
    ],
    onEdit(event) {
      if (event.kind === 'remove' && event.site === config.site) state.profiles.forgetDevice(event.device);
    },
    findings() {
      const reason =
        "Profiles are waiting for the devices' locations and attributes. Start the other nodes. Readings wait in the brokers' journals.";
      return state.profiles.isLoaded ? [] : [{ code: 'SETTINGS_NOT_LOADED', reason, subject: {} }];
    },
    stop: () => [stopLeading(), leading?.abort(), repair.cancel(), tidy.cancel()],
  };
}

/** Tells the profiles what selectors read of the devices, and when that changes. */
function connectDevices({ config, clock, log, devices, fleet: { edits, names }, state }: Given): void {
  const { labels } = devices;
  // A new sensor that takes over an old one's name continues that name's history.
  const isRename = (move?: Move): move is Move => move?.kind === 'rename' || move?.untilMs !== undefined;
  const arriving = (device: string): Move | undefined => {
    const move = names.moveOnto(device, -1);
    return isRename(move) && edits.moving(move.from) === move ? move : undefined;
  };
  state.profiles.connect({
    ownName: devices.ownName,
    nameOf: devices.nameOf,
    factsOf(device) {
      // A label follows its device's rename a little later.
      const from = labels.labelOf(device) === undefined ? arriving(device)?.from : undefined;
      const facts = devices.factsOf(device);
      return from ? { ...facts, location: labels.locationOf(from), attributes: labels.attributesOf(from) } : facts;
    },
    renamesTo(device) {
      const all: Move[] = [];
      let move = names.moveOnto(device, -1);
      for (; isRename(move) && move.atMs < (all[0]?.atMs ?? Infinity); move = names.moveOnto(move.from, -1))
        all.unshift(move);
      return all;
    },
    renameOf(name, sinceMs) {
      const move = names.moveSince(name, sinceMs);
      return move?.kind === 'rename' ? move : undefined;
    },
    hasLabels() {
      void labels.load();
      return labels.isKnown;
    },
  });
  edits.onEdit(() => state.profiles.noteChanged());
  labels.onChange((device, before) => {
    if (!state.profiles.readsLabels) return;
    state.profiles.noteChanged(device);
    const hasReadings = state.devices.get(config.site, device)?.lastSeenMs !== undefined;
    // A gateway that is only now loading the labels does not know when they changed.
    if (!labels.isLoaded || !hasReadings || edits.moving(device) || arriving(device)) return;
    try {
      state.profiles.notePlacement(device, before, clock.wallMs());
    } catch (error) {
      log.warn({ device, reason: messageOf(error) }, "failed to record a device's earlier profiles");
    }
  });
}

/** After a change, announces the devices' new units and labels, and deletes the latest results of the formulas that they have lost. */
function followLosses({ config: { site }, clock, devices, readings, state }: Given): OnDemandTimer {
  let [fresh, settled] = [new Set<string | undefined>(), new Set<string | undefined>()];
  const timer: OnDemandTimer = new OnDemandTimer(clock, SETTLE_MS, async () => {
    if (!state.profiles.isLoaded) return timer.arm();
    const due = state.profiles.hasMetrics ? settled : new Set<undefined>();
    [fresh, settled] = [new Set(), fresh];
    if (settled.size > 0) timer.arm();
    const names = due.has(undefined) ? devices.names() : ([...due] as string[]);
    const computed = new Set(state.profiles.formulas().map(({ metric }) => metric));
    for await (const slice of inSlices(names))
      for (const device of slice) {
        const [key, live] = [deviceKey(site, device), devices.live(device)];
        const period = state.settings.latest(key);
        if (live && period) readings.live.discovery.noteDescribed(live);
        for (const metric of computed) {
          // The history is costly to work out, and matters only without a present formula.
          if (period?.settings.get(metric)?.formula !== undefined) continue;
          const [last, previous] = state.settings.calibrations(key, metric).toReversed();
          // Later on, the device may report a metric of this name itself.
          const isLost = last && !last.formula && previous?.formula && last.fromMs > clock.wallMs() - MINUTE_MS;
          if (!isLost || state.samples.find({ key, metric, leaf: `=sample.${metric}~own` })) continue;
          if (live) readings.live.discovery.forgetMetric(live, metric);
          state.forgetMetric(site, device, metric);
        }
      }
  });
  state.profiles.onChange((device) => {
    fresh.add(device);
    timer.arm();
  });
  return timer;
}
