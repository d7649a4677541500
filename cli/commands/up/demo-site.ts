import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { codeOf } from '../../../core/base/errors/index.ts';
import { removeIfThere, writeFileAtomic } from '../../../core/base/files/index.ts';
import { outputOf } from '../../../core/clients/store-client/index.ts';
import { ALERTS } from '../../../core/operations/alerts.ts';
import { AUTOMATIONS } from '../../../core/operations/automations.ts';
import { DEVICES } from '../../../core/operations/devices.ts';
import { automationRequestSchema } from '../../../core/protocol/automations/automations.ts';
import { meshTopic } from '../../../core/protocol/index.ts';
import { DEMO_HISTORY_MARK, loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import {
  DEMO_DEVICES,
  type DemoDevice,
  type DemoFarm,
  dialectOf,
  historyLines,
  THERMOSTAT,
} from '../../../device-sim/demo/index.ts';
import { EARLIER_COOLINGS } from '../../../migrations/demo.ts';
import { allDevices } from '../../clients/device-view.ts';
import { eventually } from '../../clients/eventually.ts';
import { callSite } from '../../clients/gateway-api.ts';
import { StoreRemote } from '../../offline/store/remote.ts';
import { markSimulated } from '../sim/site-devices.ts';

/** Empty files in the data folder. */
const [IS_SET_UP, NEEDS_AUTOMATION] = ['demo-set-up', 'demo-needs-automation'];
const retried = <T>(call: () => Promise<T>): Promise<T> => eventually(call, 60_000, 250);
const NAMES = Object.keys(DEMO_DEVICES) as DemoDevice[];
/** The simulated third-party devices in scenarios/demo.yaml, by message format. They publish no metadata that marks them as simulated. */
const THIRD_PARTY = { tasmota: ['tasmota-001', 'tasmota-002'], zigbee2mqtt: ['zigbee-001', 'zigbee-002'] };
const settingsSchema = automationRequestSchema.omit({ replace: true, revision: true, isPaused: true }).strip();
const COOLING = settingsSchema.parse({
  name: 'demo-cooling',
  label: 'Cooling (demo)',
  when: `temperature > ${THERMOSTAT.onAboveCel}`,
  until: `temperature < ${THERMOSTAT.offBelowCel}`,
  devices: ['demo-cold'],
  switch: 'demo-cooler:relay',
});
const AS_ADDED = [{}, ...EARLIER_COOLINGS].map((earlier) => settingsSchema.parse({ ...COOLING, ...earlier }));

/**
 * Returns the demo devices to run, and brings `model` to their last values. They are created once, and only on a site that is not in
 * use yet. After that only those run that the site still has as simulated, so a removed device stays removed.
 */
export async function prepareDemo(
  data: string,
  model: DemoFarm,
  nowMs: number,
): Promise<{ names: DemoDevice[]; isNew: boolean }> {
  const endpoints = loadEndpoints(resolve(data));
  const { site } = endpoints;
  const rules = await retried(() =>
    Promise.all([callSite({ data }, AUTOMATIONS.view), callSite({ data }, ALERTS.view)]),
  );
  const devices = await allDevices({ data }, { brief: 'false' });
  // The topic has the name under which a renamed device publishes.
  const known = (name: string) => devices.find(({ topic }) => topic === meshTopic(site, name, 'state'));
  const isInUse =
    rules[0].automations.length + rules[1].rules.length > 0 ||
    devices.some(({ account }) => account === 'registered') ||
    NAMES.some((name) => known(name)?.lastSeenMs !== undefined);
  const isSetUp = existsSync(join(data, IS_SET_UP));
  // Devices marked as simulated can be removed in bulk, so a device with its own account or manufacturer is never marked.
  const isUnclaimed = (name: string): boolean =>
    known(name) ? known(name)?.account !== 'registered' && !known(name)?.meta?.['manufacturer'] : !isSetUp;
  for (const [dialect, names] of isSetUp || !isInUse ? Object.entries(THIRD_PARTY) : [])
    await markSimulated(data, names.filter(isUnclaimed), dialect);
  if (isInUse || isSetUp) {
    model.resume((name, metric) => known(name)?.metrics[metric]);
    return { names: NAMES.filter((name) => known(name)?.simulated), isNew: false };
  }
  await writeFileAtomic(join(data, DEMO_HISTORY_MARK), '');
  for (const [dialect, names] of Map.groupBy(NAMES, dialectOf)) await markSimulated(data, names, dialect);
  // Retries, since a gateway labels only a device whose `meta` it has seen.
  for (const device of NAMES)
    await retried(() => callSite({ data }, DEVICES.label, { params: { site, device }, body: DEMO_DEVICES[device] }));
  const now = new Date(nowMs);
  const lastMonthMs = new Date(now.getFullYear(), now.getMonth() - 1).getTime();
  const lines = historyLines(site, model.history(lastMonthMs, nowMs));
  const { url, db } = endpoints.store;
  // An external database is the user's own, and gets no invented history.
  if (outputOf(endpoints.store).isEmbedded) await new StoreRemote(url, db, endpoints).write(lines, { db });
  for (const name of [NEEDS_AUTOMATION, IS_SET_UP]) await writeFileAtomic(join(data, name), '');
  return { names: NAMES, isNew: true };
}

/** Adds the automation, unless the user has removed it. The plug must have reported. */
export async function addCooling(data: string): Promise<void> {
  if (!existsSync(join(data, NEEDS_AUTOMATION))) return;
  const body = { ...COOLING, switch: 'demo-cooler' };
  await callSite({ data }, AUTOMATIONS.add, { body: { ...body, storedUnits: true } }).catch((error: unknown) => {
    // The user has an automation of this name, or for this plug.
    if (codeOf(error) !== 'AUTOMATION_CONFLICT') throw error;
  });
  await removeIfThere(join(data, NEEDS_AUTOMATION));
}

/** Removes the automation while its devices do not run, or `status` would report an offline switch. One that the user changed stays. */
export async function withdrawCooling(data: string, site: string): Promise<void> {
  const { automations } = await callSite({ data }, AUTOMATIONS.view);
  const found = automations.find(({ name, isPaused }) => name === COOLING.name && !isPaused);
  const settings = settingsSchema.safeParse(found?.hasDefaultStale ? { ...found, staleMs: undefined } : found).data;
  if (!AS_ADDED.some((each) => JSON.stringify(each) === JSON.stringify(settings))) return;
  await writeFileAtomic(join(data, NEEDS_AUTOMATION), '');
  // An override would outlast the automation.
  if (found?.overrideUntilMs !== undefined)
    await callSite({ data }, AUTOMATIONS.switch, { params: { site, device: 'demo-cooler' }, body: { state: 'auto' } });
  await callSite({ data }, AUTOMATIONS.remove, { params: { name: COOLING.name } });
}

/** Removes the demo's cooling automation, provided that it still switches the simulated `demo-cooler` device. */
export async function removeCooling(data: string, isSimulated: (device?: string) => boolean): Promise<void> {
  const found = (await callSite({ data }, AUTOMATIONS.view)).automations.find(({ name }) => name === COOLING.name);
  if (found?.switch === COOLING.switch && isSimulated('demo-cooler'))
    await callSite({ data }, AUTOMATIONS.remove, { params: { name: COOLING.name } });
}
