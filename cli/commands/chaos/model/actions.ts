import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { DAY_MS } from '../../../../core/base/time/units.ts';
import { type Call, callGateways, type Operation } from '../../../../core/clients/gateway-client/index.ts';
import { ALERTS } from '../../../../core/operations/alerts.ts';
import { AUTOMATIONS } from '../../../../core/operations/automations.ts';
import { DEVICES } from '../../../../core/operations/devices.ts';
import { EDITS } from '../../../../core/operations/edits.ts';
import { METRIC_SETTINGS } from '../../../../core/operations/metrics.ts';
import { SITE } from '../../../../core/site/local-mesh/index.ts';
import { type Login, levelOf, move, type Sensor } from './model.ts';
import { pick, retry, type Scene } from './scene.ts';

export const SENSORS = { min: 4, max: 6 };
/** The values that sensors send. Each times any of SCALES is exact in floating point and equals none of LIMITS, so no comparison ties. */
const RAW_LEVELS = [40, 120, 200, 520];
const SCALES = [0.125, 0.25, 0.5, 2];
const LIMITS = [22, 55, 111];
/** The pause between a sensor's last reading and a deletion "up to now", so that clock skew between nodes cannot spare that reading. */
const CLOCK_MARGIN_MS = 500;

const of = (device: string) => ({ params: { site: SITE, device } });

/** What a user can do with a sensor or the site. Each action changes the site, and then the model in the same way. */
export const ACTIONS = {
  async add(scene: Scene) {
    if (scene.model.sensors.length >= SENSORS.max) return;
    const login = await addDevice(scene, scene.newName('tank'));
    const isNumbered = scene.random.below(3) === 0;
    scene.model.sensors.push({ ...login, rawLevel: pick(scene, RAW_LEVELS), scale: 1, isNumbered });
  },
  async changeLevel(scene, sensor) {
    sensor.rawLevel = pick(scene, RAW_LEVELS);
    scene.trace(`${sensor.name} sends ${sensor.rawLevel}`);
  },
  calibrate: (scene, sensor) =>
    scene.devices.paused([sensor], async () => {
      sensor.scale = pick(scene, SCALES);
      await call(scene, METRIC_SETTINGS.set, { ...of(sensor.name), body: { metric: 'level', scale: sensor.scale } });
    }),
  rename,
  renamePlug: (scene) => rename(scene, scene.model.plug!),
  async merge(scene, old) {
    const { model } = scene;
    if (model.sensors.length < SENSORS.min) return;
    await retire(scene, old);
    const [{ name }, keep] = [pick(scene, model.sensors), pick(scene, ['old', 'new'] as const)];
    await call(scene, EDITS.merge, { ...of(old.name), body: { to: name, keep, interleave: true } }, /NOT_FOUND/);
    if (keep === 'new') move(model, old.name, name);
    else move(model, name, old.name);
  },
  deleteValues: (scene, sensor) => deleteData(scene, sensor, levelOf(sensor)),
  deleteReadings: (scene, sensor) => deleteData(scene, sensor),
  async import(scene, { name: device }) {
    scene.trace(`store.import ${device}`);
    const lines = RAW_LEVELS.map((level, index) => {
      const [n, sentMs] = [++scene.devices.count, Date.now() - (index + 1) * DAY_MS];
      const time = { sentMs, acknowledgedMs: sentMs, offsetMs: 0 };
      scene.model.points.set(n, { device, level, ...time, isDurable: true, isImported: true });
      return `${new Date(sentMs).toISOString()},${device},${n},${level}\n`;
    });
    const file = join(scene.nodes.folder, 'history.csv');
    writeFileSync(file, `time,device,n,level\n${lines.join('')}`);
    await retry(scene, () => scene.nodes.command('store', 'import', file));
  },
  async setAlert(scene, sensor) {
    const [name, device, limit] = [pick(scene, ['high', 'full']), pick(scene, [sensor.name, '*']), pick(scene, LIMITS)];
    await call(scene, ALERTS.add, { body: { name, device, when: `level > ${limit}`, hysteresis: 0, replace: true } });
    scene.model.alerts.set(name, { device, limit });
  },
  async removeAlert(scene) {
    if (scene.model.alerts.delete('full')) await call(scene, ALERTS.remove, { params: { name: 'full' } }, /UNKNOWN/);
  },
  async setAutomation(scene, { name: device }) {
    const limit = pick(scene, LIMITS);
    const rule = { name: 'pump', devices: [device], when: `level > ${limit}`, switch: scene.model.plug?.name };
    await call(scene, AUTOMATIONS.add, { body: { ...rule, hysteresis: 0, replace: true } });
    scene.model.automation = { device, limit };
  },
  async removeAutomation(scene) {
    if (scene.model.automation) await call(scene, AUTOMATIONS.remove, { params: { name: 'pump' } }, /UNKNOWN/);
    scene.model.automation = undefined;
  },
  async rotate(scene, sensor) {
    scene.model.revoked.push({ ...sensor });
    sensor.password = ((await call(scene, DEVICES.rotate, { ...of(sensor.name), body: {} })) as Login).password;
  },
  async remove(scene, sensor) {
    const { sensors, automation, revoked } = scene.model;
    // Keeps the automation's sensor, since an automation without its input rightly fails `lattice status`.
    if (sensors.length < SENSORS.min || automation?.device === sensor.name) return;
    await retire(scene, sensor);
    await call(scene, DEVICES.remove, of(sensor.name));
    revoked.push(sensor);
  },
  async changeUser(scene) {
    const { users, revoked } = scene.model;
    const verb = users.length === 0 ? 'add' : pick(scene, ['passwd', 'remove']);
    const login = { username: 'guest', password: scene.newName('password') };
    const flags = verb === 'remove' ? ['--yes'] : ['--password', login.password];
    scene.trace(`user.${verb} ${login.username}`);
    await retry(scene, () => scene.nodes.command('user', verb, login.username, ...flags), /ACCOUNT_(EXISTS|NOT_FOUND)/);
    revoked.push(...users.splice(0));
    if (verb !== 'remove') users.push(login);
  },
} satisfies Record<string, (scene: Scene, sensor: Sensor) => Promise<void>>;
export type Action = keyof typeof ACTIONS;

export async function addDevice(scene: Scene, name: string, kind?: 'tasmota'): Promise<Login & { name: string }> {
  const request = { ...of(name), body: { kind } };
  const added = (await call(scene, DEVICES.add, request, /EXISTS/)) ?? (await call(scene, DEVICES.rotate, request));
  return { name, username: name, password: (added as Login).password };
}

async function rename(scene: Scene, { name, username }: Login & { name: string }): Promise<void> {
  const to = name !== username && scene.random.below(4) === 0 ? username : scene.newName('renamed');
  // After a merge, another device may have this one's original name.
  if ([...scene.model.points.values()].some(({ device }) => device === to)) return;
  await call(scene, EDITS.rename, { ...of(name), body: { to } }, /NOT_FOUND/);
  move(scene.model, name, to);
}

/** Deletes a sensor's data up to the site's present time: the `level` fields equal to `value`, or without `value`, all its readings. */
function deleteData(scene: Scene, sensor: Sensor, value?: number): Promise<void> {
  return scene.devices.paused([sensor], async () => {
    await sleep(CLOCK_MARGIN_MS);
    await call(scene, EDITS.delete, { body: { device: [sensor.name], ...(value && { metric: ['level'], value }) } });
    const nowMs = Date.now() + scene.nodes.clockOffsetMs;
    for (const point of scene.model.points.values()) {
      if (point.device !== sensor.name || point.sentMs + point.offsetMs > nowMs) continue;
      if (value === undefined) point.isDeleted = true;
      else if (point.level === value) point.level = null;
    }
    await sleep(CLOCK_MARGIN_MS);
  });
}

function retire({ devices, model }: Scene, sensor: Sensor): Promise<unknown> {
  return devices.paused([sensor], async () => model.sensors.splice(model.sensors.indexOf(sensor), 1));
}

/** Traces an operation, and calls it at one of the running nodes. */
function call<Op extends Operation>(scene: Scene, op: Op, request: Call<Op>, alreadyDone?: RegExp) {
  const { endpoints, running } = scene.nodes;
  const { name } = pick(scene, running);
  const at = endpoints.gateways.find(({ id }) => id === name?.replace('node', 'gateway'))!;
  const subject = Object.values(request.params ?? {}).slice(-1);
  scene.trace([op.audit, ...subject, JSON.stringify(request.body ?? {}), 'at', name].join(' '));
  return retry(scene, () => callGateways(endpoints, op, { ...request, at }), alreadyDone);
}
