import type { IConnectPacket } from 'mqtt-packet';
import { describe, expect, it, onTestFinished } from 'vitest';
import { PacketClient, publishPacket } from '../broker/support/packet-client.ts';
import { eventually } from '../support/eventually.ts';
import { startSite, TestClock, type TestNode } from '../support/in-process/index.ts';
import { lattice, TestMesh } from '../support/mesh.ts';
import { sweep } from '../support/tier.ts';
import { kill, type Login, scrape } from './served-node.ts';

function open(node: TestMesh, parts: Partial<IConnectPacket> = {}, { username, password }: Login = node.endpoints) {
  return PacketClient.open(node.broker(0).port, { username, password: Buffer.from(password), ...parts });
}

const kept = (clientId: string, sessionExpiryInterval = 86_400) => ({
  clientId,
  clean: false,
  properties: { sessionExpiryInterval },
});

async function leaveSession(node: TestMesh, parts: Partial<IConnectPacket> = kept('logger'), filter = 'news') {
  await (await (await open(node, parts)).subscribe(filter)).disconnect();
}

async function publish(node: TestMesh, ...payloads: string[]): Promise<void> {
  const client = await open(node);
  for (const payload of payloads) await client.publish('news', payload);
  await client.disconnect();
}

/** Everything in a session's queue. It publishes a last message to find the end. */
async function queueOf(node: TestMesh, clientId = 'logger'): Promise<unknown[]> {
  const client = await open(node, kept(clientId));
  expect(client.connack?.sessionPresent).toBe(true);
  await publish(node, `end ${clientId}`);
  for (const payloads: string[] = []; ;) {
    const { payload, messageId = 0 } = await client.message();
    client.send({ cmd: 'puback', messageId });
    if (payload === `end ${clientId}`) return payloads.filter((each) => !each.startsWith('end '));
    payloads.push(String(payload));
  }
}

/** Runs `drain broker-2 --wait`, and repeats `meanwhile` until it ends. */
async function drain(node: TestMesh, meanwhile = async (): Promise<unknown> => TestClock.current?.advance(500)) {
  let isOver = false;
  const result = lattice('drain', 'broker-2', '--wait', '--data', node.dataDir).finally(() => (isOver = true));
  while (!isOver && TestClock.current) await meanwhile();
  return result;
}

const QUEUE = Array.from({ length: 50 }, (_, at) => String(at));

/**
 * Starts moving a persistent session from `second` to `first` by draining the broker. Resolves midway: `first` has the queued messages, and
 * `second` keeps its copy of the session for about another second.
 */
async function halfMoved(first: TestMesh, second: TestMesh): Promise<void> {
  await leaveSession(second);
  await publish(second, ...QUEUE);
  await first.cli('drain broker-2');
  await eventually(async () => {
    const queued = /^lattice_broker_queued\S* (\d+)/m.exec(await scrape(first, first.broker(0).http))?.[1];
    expect(Number(queued)).toBeGreaterThanOrEqual(QUEUE.length);
  });
  expect(first.stderr).not.toMatch(/logger.*session migrated|session migrated.*logger/);
}

async function twoNodes(options: Parameters<typeof startSite>[0] = {}) {
  const site = await startSite({ nodes: 2, ...options });
  const [first, second] = site.nodes as [TestNode, TestNode];
  return { site, first, second, clock: site.clock };
}

const statusOf = async ({ dataDir }: TestMesh) => (await lattice('status', '--data', dataDir)).stdout;

it.each(sweep(['local'], ['local', 'replicated']))(
  'moves offline sessions whole, so that removing the node loses nothing (ack %s)',
  async (ack) => {
    const { first, second, clock } = await twoNodes({ args: ['--ack', ack] });
    const tank = await second.json('device add tank --subscribe news');
    const old = { clientId: 'tank', clean: false, protocolVersion: 4 } as const;
    await (await (await open(second, old, tank)).subscribe('news')).disconnect();
    await leaveSession(second);
    await leaveSession(second, kept('worker'), '$share/group/news');
    await leaveSession(second, kept('brief', 60));
    const expiresMs = clock.monotonicMs() + 60_000;
    // Both directions of QoS 2 stop halfway.
    const exact = await (await open(second, kept('exact'))).subscribe('in', { qos: 2 });
    const once = publishPacket('news', 'once', { qos: 2, messageId: 7 });
    await exact.send(once).next('pubrec');
    await (await open(first)).send(publishPacket('in', 'x', { qos: 2 })).next('pubrec');
    const { messageId = 0 } = await exact.message();
    await exact.send({ cmd: 'pubrec', messageId }).next('pubrel');
    await exact.disconnect();

    const sent = ['once'];
    const publishers = [await open(first), await open(second)];
    const { code, stdout } = await drain(first, async () => {
      await publishers[sent.length % 2]?.publish('news', String(sent.length));
      sent.push(String(sent.length));
      await clock.advance(50);
    });
    expect([code, stdout]).toEqual([0, expect.stringMatching(/5 offline sessions left.*is drained/s)]);
    await second.interrupt();
    await eventually(() => first.cli('node remove node-2 --force'), 60_000, 500);
    await eventually(() => publish(first, 'after'));
    sent.push('after');

    const resumed = await open(first, kept('exact'));
    expect(await resumed.next('pubrel')).toMatchObject({ messageId });
    await resumed.send({ ...once, dup: true }).next('pubrec');
    expect(await queueOf(first)).toEqual(sent);
    expect((await queueOf(first, 'worker')).sort()).toEqual(sent.toSorted());
    expect((await open(first, old)).connack?.sessionPresent).toBe(false);
    expect(await (await open(first, old, tank)).message()).toMatchObject({ payload: 'once' });
    await clock.advance(expiresMs + 1_000 - clock.monotonicMs(), { stepMs: 1_000 });
    expect((await open(first, kept('brief'))).connack?.sessionPresent).toBe(false);
    expect(await statusOf(first)).not.toContain('SESSIONS_LOST');
  },
);

it('fails --wait while the peer is full or draining, and reports the sessions of a node removed alive [full]', async () => {
  const { first, second } = await twoNodes({ settings: { broker: { limits: { sessionsPerAccountMax: 1 } } } });
  await leaveSession(first, kept('resident'));
  await leaveSession(second);
  expect(await drain(first)).toMatchObject({ code: 1, stderr: expect.stringMatching(/broker-1: .*limit of 1 /) });
  await first.cli('drain broker-1');
  expect(await drain(first)).toMatchObject({ code: 1, stderr: expect.stringContaining('accepts clients') });
  await first.cli('drain broker-1 --undo');
  await first.cli('drain broker-2 --undo');
  expect(await queueOf(first, 'resident')).toEqual([]);

  await expect(first.cli('node remove node-2')).rejects.toThrow('Drain and stop it first');
  await first.cli('node remove node-2 --force');
  await eventually(async () => expect(await statusOf(first)).toMatch(/SESSIONS_LOST.*"logger"/), 60_000, 1_000);
});

it('waits for a full disk of the peer, and for a delayed will [full]', async () => {
  const { first, second, clock } = await twoNodes();
  const will = { topic: 'news', payload: 'gone', qos: 1, properties: { willDelayInterval: 55 } } as const;
  await leaveSession(second);
  await (await open(second, { ...kept('dying'), will })).disconnect(4);
  const dueMs = clock.monotonicMs() + 54_000;
  first.disk.fill();
  expect(await drain(second)).toMatchObject({ code: 1, stderr: expect.stringContaining('cannot move') });
  first.disk.repair();
  expect(await drain(second)).toMatchObject({ code: 0 });
  expect(clock.monotonicMs()).toBeGreaterThan(dueMs);
  await second.interrupt();
  expect(await queueOf(first)).toEqual(['gone']);
});

it.each(sweep([0], [0, 1, 2]))('yields to a client that returns during the move (node index %i) [full]', async (at) => {
  const { site, first, second, clock } = await twoNodes();
  if (at === 2) await (await site.addNode()).cli('drain broker-3');
  await halfMoved(first, second);
  const node = site.nodes[at] as TestNode;
  expect(await queueOf(node)).toEqual(QUEUE);
  await clock.advance(8_000);
  expect(await queueOf(first)).toEqual([]);
});

it.each(['target', 'both'])('delivers once what an absent node owes to %s [full]', async (owed) => {
  const { site, first, second, clock } = await twoNodes({ args: ['--ack', 'local'] });
  const third = await site.addNode();
  await leaveSession(second);
  await clock.advance(2_000);
  const stopped = owed === 'both' ? [first, second] : [first];
  for (const node of stopped) await node.interrupt();
  await publish(third, 'owed');
  await clock.advance(1_000);
  await third.interrupt();
  await Promise.all(stopped.map((node) => node.up()));
  expect(await drain(first)).toMatchObject({ code: 0 });
  await third.up();
  await publish(third, 'later');
  await clock.advance(5_000);
  expect(await queueOf(first)).toEqual(['owed', 'later']);
});

describe('in processes of their own [full]', () => {
  async function start(): Promise<[TestMesh, TestMesh]> {
    const [first, second] = [await TestMesh.prepare(), await TestMesh.prepare()];
    onTestFinished(async () => void (await Promise.all([first.destroy(), second.destroy()])));
    await Object.assign(first, { command: 'serve' }).up();
    await Object.assign(second, { command: 'serve' }).up('--join', (await first.json('token create')).token);
    return [first, second];
  }

  it.each(['source', 'target'])('completes the move after SIGKILL of its %s', async (side) => {
    const [first, second] = await start();
    const [victim, survivor] = side === 'source' ? [second, first] : [first, second];
    await halfMoved(first, second);
    await kill(victim);
    await publish(survivor, 'meanwhile');
    await victim.up();
    expect(await drain(first)).toMatchObject({ code: 0 });
    await kill(second);
    expect(await queueOf(first)).toEqual([...QUEUE, 'meanwhile']);
  });
});
