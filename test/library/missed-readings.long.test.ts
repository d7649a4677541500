import { expect, it, onTestFinished } from 'vitest';
import { subscribe } from '../../library/index.ts';
import { eventually } from '../support/eventually.ts';
import { startSite, type TestNode } from '../support/in-process/index.ts';
import { lattice } from '../support/mesh.ts';

const portOf = ({ endpoints, portBase }: TestNode) =>
  endpoints.brokers.find(({ port }) => port >= portBase && port < portBase + 20)?.port;

async function listen(node: TestNode, login: object) {
  const readings = await subscribe({ ...login, url: `mqtt://127.0.0.1:${portOf(node)}`, session: 'erp' });
  onTestFinished(() => readings.close());
  const [got, warnings] = [[] as unknown[], [] as string[]];
  readings.on('warning', ({ code, message }) => warnings.push(`${code} ${message}`));
  void (async () => {
    for await (const { values } of readings) got.push(values['n']);
  })();
  return { got, warnings, close: readings.close };
}

async function publish(node: TestNode, ...numbers: number[]): Promise<void> {
  for (const n of numbers) await node.cli('pub', `mesh/v1/${node.endpoints.site}/barn/state`, `{"n":${n}}`);
}

async function addReader(node: TestNode) {
  const { username, password } = await node.json('user add rita --role reader --device barn');
  // A broker sends a scoped user nothing until a gateway has told it where the devices are.
  const probe = await subscribe({ username, password, url: `mqtt://127.0.0.1:${portOf(node)}` });
  const first = probe[Symbol.asyncIterator]().next();
  await eventually(async () => expect(await Promise.race([first, publish(node, 0)])).toBeDefined());
  await probe.close();
  await eventually(() => node.cli('status'));
  return { username, password };
}

const statusOf = (node: TestNode) => lattice('status', '--data', node.dataDir);

it('counts what a full session drops, shows it after a restart, and tells the subscriber once', async () => {
  const { node } = await startSite({ settings: { broker: { limits: { sessionQueueMessagesMax: 3 } } } });
  const login = await addReader(node);
  await (await listen(node, login)).close();
  await publish(node, 1, 2, 3, 4, 5, 6, 7);
  const problem = { code: 1, stdout: expect.stringMatching(/"erp" of rita dropped 4 readings/) };
  await eventually(async () => expect(await statusOf(node)).toMatchObject(problem));
  await node.interrupt();
  await node.up();
  const back = await listen(node, login);
  await eventually(() =>
    expect([back.got, back.warnings]).toEqual([
      [5, 6, 7],
      [expect.stringMatching(/^SESSION_QUEUE_FULL .* 4 readings/)],
    ]),
  );
  await back.close();
  expect(await statusOf(node)).toMatchObject(problem);

  await node.cli('gap ack damage');
  const again = await listen(node, login);
  await publish(node, 8);
  await eventually(() => expect(again.got).toContain(8));
  expect(again.warnings).toEqual([]);
  await eventually(async () => expect((await statusOf(node)).code).toBe(0));
});

it('tells a subscriber that its queue is on a node that is down [full]', async () => {
  const { nodes, clock } = await startSite({ nodes: 2, args: ['--ack', 'local'] });
  const [one, two] = nodes as [TestNode, TestNode];
  const login = await addReader(one);
  await (await eventually(() => listen(two, login))).close();
  await publish(one, 1);
  await clock.advance(3_000);
  await two.interrupt();
  const moved = await listen(one, login);
  await eventually(() => expect(moved.warnings).toEqual([expect.stringMatching(/^SESSION_INCOMPLETE/)]));
  await eventually(async () => expect((await statusOf(one)).stdout).toMatch(/"erp" of rita lacks/));
  await two.up();
  await eventually(() => expect(moved.got).toContain(1));
  await eventually(async () => expect((await statusOf(one)).stdout).not.toMatch(/lacks/));
});

it('counts the readings of a session that expires [full]', async () => {
  const { node, clock } = await startSite({ settings: { broker: { limits: { sessionExpiryMs: 600_000 } } } });
  const login = await addReader(node);
  await (await listen(node, login)).close();
  await publish(node, 1, 2);
  await eventually(async () => expect(await node.json('status')).toMatchObject({ brokers: [{ queued: 2 }] }));
  await clock.advance(720_000, { stepMs: 20_000 });
  await eventually(async () => expect((await statusOf(node)).stdout).toMatch(/"erp" of rita dropped 2 readings/));
  const back = await listen(node, login);
  await eventually(() => expect(back.warnings).toEqual([expect.stringMatching(/ 2 readings/)]));
});
