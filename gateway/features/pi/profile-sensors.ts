import { isDeepStrictEqual } from 'node:util';
import { messageOf } from '../../../core/base/errors/index.ts';
import { inSlices } from '../../../core/base/structures/index.ts';
import { OnDemandTimer } from '../../../core/base/time/index.ts';
import { SETUP_REPORT } from '../../../core/device/setup/index.ts';
import { addSensors, hasSensor, sensorsIn } from '../../../core/device/setup/sensors.ts';
import { deviceKey } from '../../../core/protocol/index.ts';
import { SHADOWS } from '../../devices/shadows/index.ts';
import type { Needs } from '../../wiring/index.ts';
import type { PiSetups } from './setup.ts';

const [GIVEN, LEAF] = ['profile-sensors', '=given'];
const [GATHER_MS, RETRY_MS] = [1_000, 30_000];

/** For one installation of a Pi (`key`): the sensors that its profiles listed at the last look, and those that were added for them. */
type Given = { key: string; listed: string[]; added: string[] };

/**
 * The change that takes a Pi from one list of its profiles to the next. Only the difference is sent, so the Pi's own choices win: a sensor
 * that it had stays, one that was removed from it is not added again, and none is displaced.
 */
export function sensorChange(present: string[], before: Omit<Given, 'key'>, listed: string[]) {
  const isBus = (name: string): boolean => name === 'i2c';
  const unlisted = before.added.filter((each) => !hasSensor(listed, each) && hasSensor(present, each));
  const kept = present.filter((each) => !hasSensor(unlisted, each));
  // The bus of the sensors cannot be turned off while there are any.
  const remove = unlisted.filter((each) => !isBus(each) || kept.every((other) => other === 'spi'));
  const sensors: string[] = [];
  for (const sensor of listed) {
    const isOpen = !hasSensor(before.listed, sensor) || remove.length > 0;
    const wasRemoved = hasSensor(before.added, sensor);
    if (!isOpen || wasRemoved || hasSensor(kept, sensor) || addSensors(kept, [sensor]).displaced.length > 0) continue;
    kept.push(sensor);
    sensors.push(sensor);
  }
  return { sensors, remove, added: [...before.added.filter((each) => hasSensor(listed, each)), ...sensors] };
}

/** On the leader, sends each Pi the sensors of its profiles, whenever they or the Pi's report change. Returns a function that stops it. */
export function giveProfileSensors(
  site: Needs<'cluster' | 'devices' | 'fleet' | 'shards' | 'state'>,
  setups: PiSetups,
): () => void {
  const { config, clock, log, cluster, devices, fleet, shards, state } = site;
  const [{ shared, profiles }, prefix] = [state, `${config.site}/`];
  /** By the names in the devices' topics. Undefined stands for all. */
  let due = new Set<string | undefined>();
  let isLeader = false;

  async function give(login: string): Promise<void> {
    const [name, place] = [
      devices.nameOf(login),
      { collection: GIVEN, key: deviceKey(config.site, login), leaf: LEAF },
    ];
    const known = shared.state.leaf(place)?.value as Given | undefined;
    const from = profiles.of(name).filter(({ sensors }) => sensors);
    if (known === undefined && from.length === 0) return;
    const found = await setups.read(name).catch(() => undefined);
    // The Pi reports again once it has finished its changes.
    if (found?.setup === undefined || found.setup.changes.some(({ state }) => /queued|waiting|testing/.test(state)))
      return;
    const { key, items } = found.setup;
    const before = known?.key === key ? known : { key, listed: [], added: [] };
    const listed = from.flatMap(({ sensors = [] }) => sensors);
    if (isDeepStrictEqual(before.listed, listed)) return;
    const { added, ...change } = sensorChange(sensorsIn(items), before, listed);
    if (change.sensors.length + change.remove.length > 0) {
      const { update } = await setups.changed(name, found, change);
      await fleet.shadows.desire(
        config.site,
        login,
        update,
        `profile ${from.map((each) => each.name).join(', ')}`.trim(),
      );
    }
    shared.write(place, listed.length > 0 ? { key, listed, added } : undefined);
  }

  const timer: OnDemandTimer = new OnDemandTimer(clock, GATHER_MS, async () => {
    if (!shards.settings.isOpen || !profiles.isLoaded) return timer.arm();
    const isUsed =
      profiles.all.some(({ sensors }) => sensors) || !shared.state.docs(GIVEN)[Symbol.iterator]().next().done;
    const all = () => fleet.shadows.records.keys(config.site).map((key) => key.slice(prefix.length));
    const logins = isUsed ? [...(due.has(undefined) ? all() : (due as Set<string>))] : [];
    due = new Set();
    for await (const slice of inSlices(logins))
      for (const login of slice)
        await (isLeader ? give(login) : undefined)?.catch((error) => {
          log.warn({ device: login, reason: messageOf(error) }, "failed to send a profile's sensors");
          due.add(login);
          retry.arm();
        });
  });
  const retry = new OnDemandTimer(clock, RETRY_MS, () => timer.arm());
  const note = (login?: string): void => {
    if (!isLeader) return;
    due.add(login);
    timer.arm();
  };
  profiles.onChange((device) => note(device && devices.ownName(device)));
  const stops = [
    shared.state.onChange(({ collection, key, leaf }) => {
      if (collection === SHADOWS && leaf.endsWith(SETUP_REPORT) && key.startsWith(prefix))
        note(key.slice(prefix.length));
    }),
    cluster.agreement.onLeadership((token) => {
      isLeader = token !== undefined;
      note();
    }),
  ];
  return () => {
    isLeader = false;
    for (const stop of [...stops, () => timer.cancel(), () => retry.cancel()]) stop();
  };
}
