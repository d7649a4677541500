import { readdirSync } from 'node:fs';
import { appendFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { IClientOptions } from 'mqtt';
import { generate } from 'mqtt-packet';
import { describe, expect, it } from 'vitest';
import { SWITCHES_TOPIC } from '../../../core/protocol/automations/switch-list.ts';
import { adminAccount } from '../../../gateway/admin/accounts.ts';
import { eventually } from '../../support/eventually.ts';
import { ShiftedClock } from '../../support/shifted-clock.ts';
import { firstOf } from '../../support/tier.ts';
import { connect, SITE_KEY, type TestBroker, type TestClient } from '../support/harness.ts';
import { connectPacket, PacketClient, publishPacket } from '../support/packet-client.ts';
import { Site } from './site.ts';

const KEPT: IClientOptions = { clientId: 'logger', clean: false };
const numbers = (count: number, prefix = ''): string[] => Array.from({ length: count }, (_, nth) => prefix + nth);

async function publish(at: TestBroker, topic: string, payloads: string[], options: object = {}): Promise<void> {
  const { mqtt } = await connect(at.port);
  await Promise.all(payloads.map((payload) => mqtt.publishAsync(topic, payload, { qos: 2, ...options })));
  await mqtt.endAsync();
}

async function subscriber(at: TestBroker, filter: string | string[] = 't/#', options = KEPT): Promise<TestClient> {
  const client = await connect(at.port, options);
  await client.mqtt.subscribeAsync(filter, { qos: 2 });
  return client;
}

const logged = ({ log }: TestBroker, text: string): Promise<void> =>
  eventually(() => expect(log.map(({ msg }) => msg).join()).toContain(text));
const migrated = (at: TestBroker): Promise<void> => logged(at, 'session migrated to this broker');
const alone = ({ broker }: TestBroker): Promise<void> => eventually(() => expect(broker.reachable()).toEqual([]));
const lostA = ({ broker }: TestBroker): Promise<void> =>
  eventually(() => expect(broker.reachable()).not.toContain('a'));

/** Everything that the client has received before a last message, which is published at `at`. */
async function untilEnd(client: TestClient, at: TestBroker, topic = 't/end'): Promise<string[]> {
  await publish(at, topic, ['end']);
  await eventually(() => expect(client.payloads()).toContain('end'));
  return client.payloads().filter((payload) => payload !== 'end');
}

describe('a shared subscription', () => {
  const SHARED = '$share/g/t/#';

  it("gets the messages of a node that started while the member's node was down", async () => {
    const site = await Site.start(['a', 'b']);
    await (await subscriber(site.at('a'), SHARED)).mqtt.endAsync();
    await site.kill();
    await site.at('b').stop();
    await site.boot('b');
    await publish(site.at('b'), 't/x', numbers(50));
    await site.revive();
    expect(await untilEnd(await connect(site.at('a').port, KEPT), site.at('b'))).toEqual(numbers(50));
  });

  it("gets what such a node took before it adopted the member's session", async () => {
    const site = await Site.start(['a', 'b'], { ack: 'replicated' });
    await (await subscriber(site.at('a'), SHARED)).mqtt.endAsync();
    await site.kill();
    await site.at('b').stop();
    await site.boot('b');
    await publish(site.at('b'), 't/x', numbers(50));
    await logged(site.at('b'), 'adopted the persistent sessions');
    expect(await untilEnd(await connect(site.at('b').port, KEPT), site.at('b'))).toEqual(numbers(50));
  });

  it('gets the messages of such a node from its copy, if it fails too', async () => {
    const site = await Site.start(['a', 'b', 'c'], { ack: 'replicated' });
    await (await subscriber(site.at('b'), SHARED)).mqtt.endAsync();
    await Promise.all(['a', 'b', 'c'].map((id) => site.at(id).stop()));
    await Promise.all(['a', 'c'].map((id) => site.boot(id)));
    await logged(site.at('a'), 'with two copies');
    await publish(site.at('a'), 't/x', numbers(50));
    await site.kill();
    await site.boot('b');
    await logged(site.at('c'), 'adopted the persistent sessions');
    expect(await untilEnd(await connect(site.at('b').port, KEPT), site.at('c'))).toEqual(numbers(50));
  });

  it('gets each message once if one member returns and the other is adopted [full]', async () => {
    const site = await Site.start(['a', 'b', 'c', 'd', 'e'], { ack: 'replicated' });
    const members = ['a', 'b'].map((id) => ({ id, options: { clientId: `member-${id}`, clean: false } }));
    for (const { id, options } of members)
      await (await subscriber(site.at(id), [SHARED, 'end'], options)).mqtt.endAsync();
    await Promise.all([...site.brokers.values()].map(({ stop }) => stop()));
    await Promise.all(['c', 'd', 'e'].map((id) => site.boot(id)));
    await logged(site.at('d'), 'with two copies');
    await publish(site.at('d'), 't/x', numbers(50));
    await site.boot('b');
    const logs = (): string => JSON.stringify(['b', 'c', 'd', 'e'].map((id) => site.at(id).log));
    await eventually(() => expect(logs()).toMatch(/"broker":"a","sessions":1/));
    const received: string[] = [];
    for (const { options } of members)
      received.push(...(await untilEnd(await connect(site.at('d').port, options), site.at('d'), 'end')));
    expect(received.toSorted()).toEqual(numbers(50).toSorted());
  });

  it("does not get a failed node's messages from before it was made", async () => {
    const site = await Site.start(['a', 'b'], { ack: 'replicated' });
    await publish(site.at('a'), 't/x', numbers(50));
    const [member, ordinary] = [await subscriber(site.at('b'), SHARED), await subscriber(site.at('b'), 't/#', {})];
    await site.kill();
    await logged(site.at('b'), 'adopted the persistent sessions');
    expect(await untilEnd(member, site.at('b'))).toEqual([]);
    await eventually(() => expect(ordinary.payloads()).toEqual(['end']));
  });

  it.each(firstOf(['stream', 'copy']))(
    'gets a backlog from the %s although many groups were unknown',
    async (source) => {
      const site = await Site.start(['a', 'b', 'c'], { ack: 'replicated' });
      const groups = numbers(20, 'g'.repeat(1_000)).map((name) => `$share/${name}/t/#`);
      await (await subscriber(site.at('b'), groups)).mqtt.endAsync();
      await Promise.all(['a', 'b', 'c'].map((id) => site.at(id).stop()));
      await Promise.all(['a', 'c'].map((id) => site.boot(id)));
      await logged(site.at('a'), 'with two copies');
      await publish(site.at('a'), 't/x', numbers(300));
      if (source === 'copy') await site.kill();
      await site.boot('b');
      // On a busy machine, b's copies fall behind, and it disconnects its clients until they have caught up. The same client must return,
      // since it holds the QoS 2 messages that await their PUBREL.
      const options = { ...KEPT, reconnectPeriod: 200, reconnectOnConnackError: true };
      const member = await connect(site.at('b').port, options);
      await eventually(() => expect(new Set(member.payloads()).size).toBe(300), 180_000);
    },
  );

  it('gets each message once if it was made on two nodes that the publisher could not reach', async () => {
    const site = await Site.start(['a', 'b', 'c']);
    site.isolate();
    await alone(site.at('a'));
    const members = [await subscriber(site.at('b'), SHARED), await subscriber(site.at('c'), SHARED, {})];
    await publish(site.at('a'), 't/x', numbers(50));
    site.heal();
    await site.linked();
    const last = await Promise.all(['b', 'c'].map((id) => subscriber(site.at(id), 'last', {})));
    for (const each of last) await untilEnd(each, site.at('a'), 'last');
    const received = () => members.flatMap((each) => each.payloads()).sort();
    await eventually(() => expect(received()).toEqual(numbers(50).sort()));
  });

  it('prefers a member on a reachable node', async () => {
    const site = await Site.start(['a', 'b', 'c']);
    await subscriber(site.at('a'), SHARED);
    const member = await subscriber(site.at('b'), SHARED, {});
    await site.kill();
    await lostA(site.at('c'));
    await publish(site.at('c'), 't/x', numbers(50));
    await eventually(() => expect(member.payloads()).toEqual(numbers(50)));
  });
});

describe.each(firstOf(['local', 'replicated']))('with %s acknowledgements, the will of a connection', (ack) => {
  const parts = ack === 'local' ? {} : { ack };
  const device = (name: string, retain: boolean): IClientOptions => ({
    clientId: name,
    will: { topic: `lwt/${name}`, payload: Buffer.from('offline'), qos: 1, retain },
  });

  it.each(['a pause', 'a kill'])('is dropped after %s if its client has failed over', async (fault) => {
    const site = await Site.start(['a', 'b'], parts);
    const all = [device('retained', true), device('plain', false), device('asleep', false), device('dead', true)];
    const old = await Promise.all(all.map((each) => connect(site.at('a').port, each)));
    const watcher = await subscriber(site.at('b'), 'lwt/#', {});
    if (fault === 'a kill') await site.kill();
    else site.isolate();
    const [retained, , asleep] = await Promise.all(all.slice(0, 3).map((each) => connect(site.at('b').port, each)));
    await retained?.mqtt.publishAsync('lwt/retained', 'online', { qos: 1, retain: true });
    await asleep?.mqtt.endAsync();
    await lostA(site.at('b'));
    if (fault === 'a kill') await site.revive();
    else {
      // A node that resumes finds its sockets closed before its links are back.
      for (const { mqtt } of old) mqtt.stream.destroy();
      await connect(site.at('a').port);
      site.heal();
    }
    await eventually(() => expect(watcher.payloads('lwt/dead')).toContain('offline'));
    await untilEnd(watcher, site.at('a'), 'lwt/end');
    const seen = watcher.received.map(({ topic, payload }) => `${topic} ${payload}`);
    expect(seen.sort()).toEqual(['lwt/dead offline', 'lwt/end end', 'lwt/retained online']);
  });
});

it('a will that a cut-off node has published loses to the later birth message', async () => {
  const site = await Site.start(['a', 'b']);
  const will = { topic: 'lwt/d', payload: Buffer.from('offline'), qos: 1, retain: true } as const;
  const old = await connect(site.at('a').port, { clientId: 'd', will });
  const near = await subscriber(site.at('a'), 'lwt/#', { keepalive: 1 });
  site.isolate();
  const moved = await connect(site.at('b').port, { clientId: 'd', will });
  await moved.mqtt.publishAsync('lwt/d', 'online', { qos: 1, retain: true });
  // A message that had waited in the network.
  await old.mqtt.publishAsync('state/d', 'late', { qos: 1, retain: true });
  old.mqtt.stream.destroy();
  await eventually(() => expect(near.payloads()).toEqual(['offline']));
  site.heal();
  await eventually(() => expect(near.payloads()).toEqual(['offline', 'online']));
});

it.each(firstOf(['the same', 'a later']))(
  "a stand-in's will does not cancel that of %s connection, which was online on the cut-off node since",
  async (which) => {
    const site = await Site.start(['a', 'b'], { ack: 'replicated' });
    const will = { topic: 'lwt/d', payload: Buffer.from('offline'), qos: 1, retain: true } as const;
    const watcher = await subscriber(site.at('b'), 'lwt/#', { keepalive: 1 });
    let device = await connect(site.at('a').port, { clientId: 'd', will });
    await publish(site.at('a'), 'synced', ['yes']);
    site.isolate();
    if (which === 'a later') {
      await device.mqtt.endAsync();
      device = await connect(site.at('a').port, { clientId: 'd', will });
    }
    await eventually(() => expect(watcher.payloads()).toEqual(['offline']));
    // A later connection counts even without a retained message.
    await device.mqtt.publishAsync('lwt/d', 'online', { qos: 1, retain: which === 'the same' });
    device.mqtt.stream.destroy();
    site.heal();
    await eventually(() => expect(watcher.payloads()).toEqual(['offline', 'online', 'offline']));
  },
);

it("a stand-in's will cancels that of the old connection if the device is back under another client id [full]", async () => {
  const site = await Site.start(['a', 'b'], { ack: 'replicated' });
  const will = { topic: 'lwt/d', payload: Buffer.from('offline'), qos: 1, retain: true } as const;
  const watcher = await subscriber(site.at('b'), ['lwt/#', 't/#'], { keepalive: 1 });
  const old = await connect(site.at('a').port, { clientId: 'd1', will });
  await publish(site.at('a'), 'synced', ['yes']);
  site.isolate();
  await eventually(() => expect(watcher.payloads()).toEqual(['offline']));
  const moved = await connect(site.at('b').port, { clientId: 'd2', will });
  await moved.mqtt.publishAsync('lwt/d', 'online', { qos: 1, retain: true });
  site.heal();
  await eventually(() => expect(old.mqtt.connected).toBe(false));
  expect(await untilEnd(watcher, site.at('a'))).toEqual(['offline', 'online']);
});

describe('a due will is published', () => {
  const device = (name: string, topic = `lwt/${name}`): IClientOptions => ({
    clientId: name,
    will: { topic, payload: Buffer.from(name), qos: 1, retain: true },
  });

  it('for each client that shares its topic, after a crash', async () => {
    const site = await Site.start(['a', 'b']);
    const watcher = await subscriber(site.at('b'), 'lwt', {});
    for (const name of numbers(3)) await connect(site.at('a').port, device(name, 'lwt'));
    await publish(site.at('a'), 'synced', ['yes']);
    await site.kill();
    await site.revive();
    await eventually(() => expect(watcher.payloads().sort()).toEqual(numbers(3)));
  });

  it('before its client is back on the same node, just after another node has failed', async () => {
    const site = await Site.start(['a', 'b', 'c']);
    const watcher = await subscriber(site.at('b'), 'lwt/#', {});
    const old = await connect(site.at('b').port, device('d'));
    await site.kill();
    await lostA(site.at('b'));
    old.mqtt.stream.destroy();
    await (await connect(site.at('b').port, device('d'))).mqtt.publishAsync('lwt/d', 'online', { qos: 1 });
    await eventually(() => expect(watcher.payloads()).toEqual(['d', 'online']));
  });

  it('when a persistent client moves, with moveFiresWill', async () => {
    const site = await Site.start(['a', 'b'], { sessions: { moveFiresWill: true } });
    const watcher = await subscriber(site.at('a'), 'lwt/#', {});
    for (const name of numbers(10))
      for (const id of ['a', 'b']) await connect(site.at(id).port, { ...device(name), clean: false });
    await eventually(() => expect(watcher.payloads().sort()).toEqual(numbers(10)));
  });
});

it('a session from an outage can make room for a new one', async () => {
  const site = await Site.start(['a', 'b'], { limits: { sessionsPerAccountMax: 3 } });
  await site.kill();
  await alone(site.at('b'));
  for (const clientId of numbers(3))
    await (await connect(site.at('b').port, { clientId, clean: false })).mqtt.endAsync();
  await site.revive();
  expect((await connect(site.at('b').port, KEPT)).mqtt.connected).toBe(true);
});

it('a CONNECT that its client has given up does not displace the later connection', async () => {
  const site = await Site.start(['a', 'b']);
  const client = await subscriber(site.at('b'));
  const stale = new PacketClient(site.at('a').port, 4);
  stale.socket.end(generate(connectPacket({ protocolVersion: 4, clientId: KEPT.clientId as string })));
  await stale.next('closed');
  expect(await untilEnd(client, site.at('a'))).toEqual([]);
});

describe('a persistent subscriber that moves while its node is down', () => {
  it.each(['stays', 'goes back'])('gets each message once if it resubscribes and %s', async (choice) => {
    const site = await Site.start(['a', 'b']);
    await (await subscriber(site.at('a'))).mqtt.endAsync();
    await site.kill();
    await publish(site.at('b'), 't/early', numbers(5, 'early'));
    let client = await subscriber(site.at('b'));
    await publish(site.at('b'), 't/x', numbers(50));
    await eventually(() => expect(client.payloads()).toEqual(numbers(50)));
    if (choice === 'goes back') await client.mqtt.endAsync();
    await site.revive();
    const at = site.at(choice === 'stays' ? 'b' : 'a');
    if (choice === 'goes back') client = await connect(at.port, KEPT);
    await migrated(at);
    expect(await untilEnd(client, site.at('a'))).toEqual([
      ...(choice === 'stays' ? numbers(50) : []),
      ...numbers(5, 'early'),
    ]);
  });

  it('does not get again what the old node delivered while it was cut off', async () => {
    const site = await Site.start(['a', 'b']);
    const old = await subscriber(site.at('a'));
    site.isolate();
    await alone(site.at('a'));
    await publish(site.at('a'), 't/x', numbers(20));
    await eventually(() => expect(old.payloads()).toEqual(numbers(20)));
    await old.mqtt.endAsync();
    await publish(site.at('a'), 't/x', ['queued']);
    const client = await subscriber(site.at('b'), ['t/#', 'new']);
    await publish(site.at('a'), 'new', ['new']);
    site.heal();
    await migrated(site.at('b'));
    expect(await untilEnd(client, site.at('a'))).toEqual(['queued', 'new']);
  });

  it.each([
    { filter: 't/#', clock: 'a right' },
    { filter: 't/x', clock: 'a wrong' },
  ])('keeps its queue if it subscribes to $filter on a node with $clock clock', async ({ filter, clock: kind }) => {
    const site = await Site.start(['a', 'b']);
    await (await subscriber(site.at('b'), 't/x')).mqtt.endAsync();
    await publish(site.at('a'), 't/x', numbers(3));
    await untilEnd(await subscriber(site.at('b'), 'last', {}), site.at('a'), 'last');
    await site.kill();
    await alone(site.at('b'));
    const clock = new ShiftedClock(kind === 'a wrong' ? -3_600_000 : 0);
    await site.boot('a', { clock });
    await (await subscriber(site.at('a'), filter)).mqtt.endAsync();
    clock.aheadMs = 0;
    site.heal();
    await site.linked();
    expect(await untilEnd(await connect(site.at('b').port, KEPT), site.at('a'), 't/x')).toEqual(numbers(3));
  });

  it('keeps a session that it resumed on that node after a clean start elsewhere', async () => {
    const site = await Site.start(['a', 'b']);
    site.isolate();
    await Promise.all([alone(site.at('a')), alone(site.at('b'))]);
    await (await connect(site.at('b').port, { ...KEPT, clean: true })).mqtt.endAsync();
    await (await subscriber(site.at('a'))).mqtt.endAsync();
    await publish(site.at('a'), 't/x', numbers(3));
    site.heal();
    await site.linked();
    expect(await untilEnd(await connect(site.at('b').port, KEPT), site.at('a'))).toEqual(numbers(3));
  });

  it('ends with the latest command, although an older one waited on that node', async () => {
    const site = await Site.start(['a', 'b']);
    await (await subscriber(site.at('a'))).mqtt.endAsync();
    await publish(site.at('a'), 't/pump', ['ON'], { qos: 1 });
    await site.kill();
    const client = await subscriber(site.at('b'));
    await publish(site.at('b'), 't/pump', ['OFF'], { qos: 1 });
    await site.revive();
    await migrated(site.at('b'));
    expect(await untilEnd(client, site.at('a'))).toEqual(['OFF', 'ON', 'OFF']);
  });

  it('stays unsubscribed, and keeps its other subscriptions', async () => {
    const site = await Site.start(['a', 'b']);
    await (await subscriber(site.at('a'), ['t/#', 'gone'])).mqtt.endAsync();
    await site.kill();
    const client = await connect(site.at('b').port, KEPT);
    await client.mqtt.unsubscribeAsync('gone');
    await publish(site.at('b'), 'gone', ['while down']);
    await site.revive();
    await migrated(site.at('b'));
    await publish(site.at('a'), 'gone', ['afterwards']);
    expect(await untilEnd(client, site.at('a'))).toEqual([]);
  });

  it.each(['connected', 'offline'])('does not get back a session that it discarded, while %s', async (state) => {
    const site = await Site.start(['a', 'b']);
    await (await subscriber(site.at('a'), 'old')).mqtt.endAsync();
    await publish(site.at('a'), 'old', ['old']);
    await site.kill();
    await (await connect(site.at('b').port, { ...KEPT, clean: true })).mqtt.endAsync();
    let client = await subscriber(site.at('b'));
    if (state === 'offline') await client.mqtt.endAsync();
    await site.revive();
    await logged(site.at('a'), 'started a new session on another broker');
    if (state === 'offline') client = await connect(site.at('a').port, KEPT);
    expect(await untilEnd(client, site.at('a'))).toEqual([]);
  });
});

describe('a persistent client that moves between healthy nodes', () => {
  it.each(['a', 'b', 'c'])('stays unsubscribed when it reconnects at once to %s', async (next) => {
    const site = await Site.start(['a', 'b', 'c']);
    await (await subscriber(site.at('a'), ['t/#', 'gone'])).mqtt.endAsync();
    const moved = await connect(site.at('b').port, KEPT);
    await moved.mqtt.unsubscribeAsync('gone');
    await publish(site.at('a'), 'gone', ['between']);
    await moved.mqtt.endAsync();
    const client = await connect(site.at(next).port, KEPT);
    await untilEnd(client, site.at('a'));
    await publish(site.at('a'), 'gone', ['afterwards']);
    await publish(site.at('a'), 't/x', ['last']);
    await eventually(() => expect(client.payloads()).toContain('last'));
    expect(client.payloads()).toEqual(['end', 'last']);
  });

  it('loses nothing that is published on a node which is cut off during the move', async () => {
    const site = await Site.start(['a', 'b', 'c']);
    await (await subscriber(site.at('b'))).mqtt.endAsync();
    await untilEnd(await subscriber(site.at('c'), 'linked', {}), site.at('a'), 'linked');
    const publisher = await connect(site.at('a').port);
    site.isolate();
    await Promise.all(numbers(20).map((each) => publisher.mqtt.publishAsync('t/x', each, { qos: 2 })));
    const client = await connect(site.at('c').port, KEPT);
    await lostA(site.at('c'));
    await untilEnd(client, site.at('b'));
    await logged(site.at('c'), 'session migrat');
    site.heal();
    await migrated(site.at('c'));
    await eventually(() => expect(client.payloads('t/x')).toEqual(numbers(20)));
  });

  it('can use the packet id of a QoS 2 message that it finished elsewhere for a new message', async () => {
    const site = await Site.start(['a', 'b']);
    const options = { protocolVersion: 4, clientId: 'sender', clean: false } as const;
    const watcher = await subscriber(site.at('b'), 't/#', {});
    const old = await PacketClient.open(site.at('a').port, options);
    await old.send(publishPacket('t/x', 'first', { qos: 2 })).next('pubrec');
    await eventually(() => expect(watcher.payloads()).toEqual(['first']));
    await site.kill();
    const moved = await PacketClient.open(site.at('b').port, options);
    await moved.send({ cmd: 'pubrel', messageId: 1 }).next('pubcomp');
    await site.revive();
    await migrated(site.at('b'));
    await moved.send(publishPacket('t/x', 'second', { qos: 2 })).next('pubrec');
    expect(await untilEnd(watcher, site.at('b'))).toEqual(['first', 'second']);
  });
});

it.each(['b', 'c'])('a client that resubscribes on %s before its session is adopted gets the old queue', async (id) => {
  const site = await Site.start(['a', 'b', 'c'], { ack: 'replicated' });
  await (await subscriber(site.at('a'))).mqtt.endAsync();
  for (const from of ['b', 'c']) await publish(site.at(from), 't/x', [from]);
  await untilEnd(await subscriber(site.at('a'), 'last', {}), site.at('b'), 'last');
  await site.kill();
  const client = await subscriber(site.at(id));
  await eventually(() => expect(client.payloads().sort()).toEqual(['b', 'c']));
});

it("a cut-off node does not send an operator's queued messages twice when an automation has a switch", async () => {
  const site = await Site.start(['a', 'b', 'c'], { ack: 'replicated' });
  const admin = { ...adminAccount(SITE_KEY), protocolVersion: 5 } as const;
  const userProperties = { switch: JSON.stringify({ topic: 'cmnd/pump/POWER', safe: 'OFF' }) };
  const automations = await connect(site.at('a').port, admin);
  await automations.mqtt.subscribeAsync(SWITCHES_TOPIC, { qos: 0, properties: { userProperties } });
  const first = await subscriber(site.at('a'), ['t/#', 'cmnd/#']);
  await first.mqtt.endAsync();
  site.isolate();
  await logged(site.at('a'), 'cut off');
  await alone(site.at('a'));
  const meanwhile = await connect(site.at('a').port, KEPT);
  await publish(site.at('b'), 't/x', numbers(50));
  site.heal();
  await eventually(() => expect(meanwhile.mqtt.connected).toBe(false));
  // A client that returns before the broker has recovered is disconnected once more.
  const clients = [meanwhile];
  await eventually(async () => {
    if (!clients.at(-1).mqtt.connected) clients.push(await connect(site.at('a').port, KEPT));
    expect(clients.at(-1).payloads()).toContain('49');
  });
  const last = await untilEnd(clients.pop(), site.at('b'));
  expect([...clients.flatMap((each) => each.payloads()), ...last]).toEqual(numbers(50));
});

it('a power cut does not send messages to another node again', async () => {
  const site = await Site.start(['a', 'b']);
  const client = await subscriber(site.at('b'));
  await publish(site.at('a'), 't/x', numbers(50));
  await eventually(() => expect(client.payloads()).toEqual(numbers(50)));
  await site.kill();
  const journal = join(site.at('a').dataDir, 'journal');
  await appendFile(join(journal, readdirSync(journal).findLast((name) => name.endsWith('.log')) as string), 'torn');
  await site.revive();
  expect(await untilEnd(client, site.at('a'))).toEqual(numbers(50));
});
