import { afterEach, expect, it } from 'vitest';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { BrokerConnector, type LocalFeed, routeInProcess } from '../../../../core/net/mqtt/index.ts';
import { eventually } from '../../../support/eventually.ts';

const routes: (() => void)[] = [];
afterEach(() => {
  for (const undo of routes.splice(0)) undo();
});

/** One in-process broker for each CONNACK return code. `dialled` lists the index of the broker of each attempt. */
function brokersAnswering(...codes: number[]) {
  const dialled: number[] = [];
  const brokers = codes.map((code, index) => {
    const undo = routeInProcess(`127.0.0.1:${index + 1}`, (stream) => {
      dialled.push(index);
      stream.on('error', () => {}).once('data', () => stream.write(Buffer.from([0x20, 2, 0, code])));
      return {} as LocalFeed;
    });
    routes.push(undo);
    return { host: '127.0.0.1', port: index + 1 };
  });
  return { connector: new BrokerConnector({ brokers }), dialled };
}

it('connects to the brokers that accept the login, and reports the first refusal if none does', async () => {
  const clients = await brokersAnswering(5, 0, 0).connector.connectAll({});
  expect(clients.map(({ connected }) => connected)).toEqual([true, true]);
  for (const client of clients) client.end(true);
  await expect(brokersAnswering(5, 3).connector.connectAll({})).rejects.toMatchObject({ code: 5 });
});

it.each([
  [false, [0, 1, 2]],
  [true, [0, 1, 0]],
])('fails over until it is released (prefersFirst: %s)', async (prefersFirst, expected) => {
  const { connector, dialled } = brokersAnswering(3, 0, 0);
  const clock = new VirtualClock();
  const connection = connector.keepConnected({
    clock,
    retryMs: 100,
    prefersFirst,
    login: () => ({}),
    onClient: (client) => client.on('connect', () => client.stream.destroy()),
  });
  for (const attempt of [1, 2, 3]) {
    await eventually(() => expect(clock.nextDueMs()).toBeDefined());
    if (attempt < 3) await clock.advance(100);
  }
  connection.release();
  expect(dialled).toEqual(expected);
  expect(clock.nextDueMs()).toBeUndefined();
});
