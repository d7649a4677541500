import { expect, it, onTestFinished } from 'vitest';
import { callSite } from '../../cli/clients/gateway-api.ts';
import { AUTOMATIONS } from '../../core/operations/automations.ts';
import { USERS } from '../../core/operations/users.ts';
import { eventually } from '../support/eventually.ts';
import { startSite } from '../support/in-process/index.ts';
import { connect } from './served-node.ts';

const HOUR_MS = 3_600_000;

it("gives the console's defaults to the command line and the API", async () => {
  const { node } = await startSite({ at: '2031-03-10' });
  await expect(node.cli('price set water 2')).rejects.toThrow('needs a currency');
  await node.cli('price set electricity 0.3 --currency EUR');
  expect((await node.json('price set water 2')).prices).toMatchObject([
    { from: '2031-03-01', currency: 'EUR' },
    { from: '2031-03-01', currency: 'EUR' },
  ]);

  const options = { data: node.dataDir };
  await callSite(options, USERS.add, { body: { username: 'added' } });
  await node.cli('user invite invited');
  const users = (await callSite(options, USERS.list)).filter(({ username }) => /^(?:added|invited)$/.test(username));
  expect(users.map(({ role }) => role)).toEqual(['reader', 'reader']);
});

it("calls an automation's input stale at its sensor's silence limit", async () => {
  const { node, clock } = await startSite();
  const client = await connect(node, node.endpoints, { keepalive: 0 });
  onTestFinished(() => client.endAsync(true));
  const add = ['--device', 'tank', '--when', 'temperature < 5', '--on-enter', 'publish heater/set ON'];
  // The limit follows the sensor, even if that reports only after the automation was added.
  await eventually(() => node.cli('automation add own', ...add));
  await node.cli('automation add fixed --stale 15m', ...add);
  client.publish('mesh/v1/home/tank/meta', JSON.stringify({ name: 'Tank', reportIntervalMs: HOUR_MS }), { qos: 1 });
  client.publish('mesh/v1/home/tank/state', '{"temperature":2}', { qos: 1 });
  await clock.advance(5_000);
  const listed = async () => (await node.json('automation list')).automations.toSorted((a, b) => b.staleMs - a.staleMs);
  const expectStates = async (afterMs: number, ...states: string[]): Promise<void> => {
    await clock.advance(afterMs, { stepMs: HOUR_MS });
    await clock.advance(10_000);
    await eventually(async () => expect((await listed()).map(({ state }) => state)).toEqual(states));
  };
  await expectStates(0, 'on', 'on');
  const [own] = await listed();
  expect(own).toMatchObject({ name: 'own', staleMs: 3.5 * HOUR_MS, hasDefaultStale: true });
  const body = { ...own, label: 'Tank', replace: true };
  expect(await callSite({ data: node.dataDir }, AUTOMATIONS.add, { body })).toMatchObject({ hasDefaultStale: true });
  await expectStates(3 * HOUR_MS, 'on', 'off');
  await expectStates(HOUR_MS, 'off', 'off');
  expect((await listed())[0].problemFacts).toMatchObject([{ kind: 'staleInput' }]);

  // A few readings within seconds do not justify the hours that an alarm waits for a new sensor.
  await node.cli('automation add new', ...add.with(1, 'bed'));
  for (const temperature of [2, 3, 2]) {
    client.publish('mesh/v1/home/bed/state', JSON.stringify({ temperature }), { qos: 1 });
    await clock.advance(7_000);
  }
  await clock.advance(20_000);
  expect((await listed()).find(({ name }) => name === 'new')).toMatchObject({ state: 'on', staleMs: HOUR_MS / 4 });
});
