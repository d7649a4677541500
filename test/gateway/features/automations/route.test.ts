import { expect, onTestFinished, test } from 'vitest';
import { Site } from './site.ts';

const ROUTE = { from: 'z/heater', to: 'z/0x01', named: 'z/mat' };

async function running(rule: Parameters<Site['add']>[0] = {}): Promise<Site> {
  const site = await Site.start(2);
  onTestFinished(() => site.stop());
  site.update('heater', { input: 'zigbee2mqtt', address: ROUTE.from, metrics: { state: false } });
  await site.add({ switch: 'heater', ...rule });
  await site.hold(35, 2_000);
  site.update('heater', { route: ROUTE });
  site.others.clear();
  site.actions.length = 0;
  await site.hold(35, 2_000);
  return site;
}

test('an older automation goes by the id, also after a failover and without the device', async () => {
  const site = await running();
  expect([...site.others]).toEqual([['z/0x01/set', true]]);
  await expect(site.add({ name: 'second', switch: 'heater' })).rejects.toThrow('already switches');
  site.devices.delete('heater');
  site.kill(site.actors[0] as string);
  await site.hold(20, 60_000);
  expect([...site.others]).toEqual([['z/0x01/set', false]]);
});

test("the device's timer goes by the id", async () => {
  const { actions } = await running({ deviceTimerMs: 60_000 });
  expect(actions.join()).toMatch(/z\/0x01\/set.*"on_time":60/);
  expect(actions.join()).not.toContain(ROUTE.from);
});

test('a user who is denied the present name cannot switch', async () => {
  const site = await running();
  site.update('heater', { route: { ...ROUTE, named: 'cmnd/mat' } });
  await expect(site.service.switch('heater', { state: 'on' }, 'limited')).rejects.toThrow('may not publish');
});

test('an action conflicts with the switch that has its name now', async () => {
  const site = await running();
  site.update('lamp', { route: { from: 'z/lamp', to: 'z/0x02', named: ROUTE.from } });
  const add = (address: string) =>
    site.add({ name: 'second', switch: undefined, onEnter: [`publish ${address}/set {"state":"ON"}`] });
  await expect(add(ROUTE.named)).rejects.toThrow('already switches');
  await add(ROUTE.from);
});

test.each([
  ['z/heater/set', undefined, 'z/0x01/set'],
  ['z/rug/set/state', 'z/rug', 'z/0x01/set/state'],
  ['z/rug/l1/set', 'z/rug', 'z/0x01/l1/set'],
  ['z/mat/set', 'z/mat', 'z/mat/set'],
  ['z/heater/lamp/set', 'z/heater', 'z/heater/lamp/set'],
])('an action on %s, added while the name was %s, goes to %s after a rename', async (topic, named, sent) => {
  const site = await Site.start(1);
  onTestFinished(() => site.stop());
  site.update('heater', { metrics: { state_l1: false }, ...(named && { route: { ...ROUTE, named } }) });
  await site.add({ onEnter: [`publish ${topic} ON`] });
  site.update('heater', { route: ROUTE });
  await site.hold(35, 2_000);
  expect(site.actions).toEqual([`publish ${sent} ON`]);
});

const SUCCESSOR = { from: 'z/0x02', to: 'z/0x02', named: 'z/attic' };

test.each([
  ['z/mat', 'heater', ROUTE],
  ['z/mat', 'spare', ROUTE],
  ['z/heater', 'heater', undefined],
])('an action on %s follows a replacement that is merged as %s and renamed', async (address, name, route) => {
  const site = await Site.start(1);
  onTestFinished(() => site.stop());
  site.update('heater', { ...(route && { route }) });
  await site.add({ onEnter: [`publish ${address}/set ON`] });
  site.devices.delete('heater');
  site.update(name, { route: SUCCESSOR });
  if (route) site.update('heater-replaced', { route });
  await site.moveDevice(name === 'heater' ? 'spare' : 'heater', name, true);
  await site.hold(35, 2_000);
  expect(site.actions).toEqual(['publish z/0x02/set ON']);
});

test('a replaced plug is switched off, and is a fault only if it still reports', async () => {
  const site = await running();
  site.names.set('heater', 'heater-replaced').set('spare', 'heater');
  site.update('heater', { address: SUCCESSOR.from, route: SUCCESSOR });
  await site.add({ switch: 'heater', replace: true });
  const faults = async () => {
    await site.hold(35, 120_000);
    return [...site.nodes.values()].flatMap(({ service }) => service.problems().map(({ reason }) => reason)).join();
  };
  expect(await faults()).not.toContain('heater-replaced');
  expect(site.others.get('z/0x01/set')).toBe(false);
  site.update('heater-replaced', { metrics: { state: true } });
  expect(await faults()).toContain('heater-replaced:state does not obey');
});
