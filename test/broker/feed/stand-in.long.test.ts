import { readdirSync } from 'node:fs';
import { cp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { StepLog, systemClock } from '../../../core/base/time/index.ts';
import { SHARD_COUNT } from '../../../core/protocol/index.ts';
import { startPipeline, TestOrigin } from '../../gateway/pipeline/feed/support.ts';
import { PointStore } from '../../gateway/pipeline/overflow/buffered-gateway.ts';
import { eventually } from '../../support/eventually.ts';
import { freePorts } from '../../support/free-port.ts';
import { firstOf } from '../../support/tier.ts';
import { connect, startBroker, type TestBroker } from '../support/harness.ts';
import { newFolder } from '../support/store.ts';
import { Consumer } from './consumer.ts';

const WAIT_MS = 30_000;

/** Fully linked brokers with replicated acknowledgements, and a store. Gateways connect to b2 by default. */
async function startSite(count: number) {
  const [folder, ports] = [await newFolder(), await freePorts(count)];
  const addresses = ports.map((port, at) => ({ id: `b${at + 1}`, host: '127.0.0.1', port }));
  const peersOf = (id: string) => addresses.filter((each) => each.id !== id);
  const brokers: Record<string, TestBroker> = {};
  const timeTrust = new StepLog(systemClock.monotonicMs, () => undefined);
  const start = async (id: string): Promise<void> => {
    const links = { listen: { port: addresses.find((each) => each.id === id)?.port }, peers: peersOf(id) };
    brokers[id] = await startBroker(
      { id, links, ack: 'replicated' },
      id === 'b1' ? { timeTrust } : {},
      join(folder, id),
    );
  };
  await Promise.all(addresses.map(({ id }) => start(id)));
  const b = (id: string): TestBroker => brokers[id] as TestBroker;
  const store = Object.assign(new PointStore(), { isUp: true });
  return {
    b,
    start,
    timeTrust,
    readings: () => [...store.points.values()].filter(({ measurement }) => measurement === 'reading').length,
    copiesAt: (id: string) => readdirSync(join(folder, id, 'copies')).filter((name) => name.startsWith('b1-')).length,
    wipe: (id: string) => rm(join(folder, id), { recursive: true }),
    copyFolder: (from: string, to: string) => cp(join(folder, from), join(folder, to), { recursive: true }),
    async gateway(options: { dataDir?: string; config?: object } = {}, at = 'b2') {
      const consumer = await Consumer.at(b(at).port);
      return startPipeline(new TestOrigin(), [store], { ...options, request: (request) => consumer.send(request) });
    },
    /** Waits until b1 has sent at least `reports` health reports, and reports that every other broker has a current copy of its journal. */
    async untilCopied(reports = 1) {
      const client = await connect(b('b1').port);
      await client.mqtt.subscribeAsync('mesh/v1/home/b1/health');
      const holders = () => JSON.parse(client.payloads().at(-1) ?? '{}').replication?.holders;
      await eventually(() => expect(holders()).toHaveLength(count - 1), WAIT_MS);
      await eventually(() => expect(client.payloads().length).toBeGreaterThanOrEqual(reports), WAIT_MS);
    },
  };
}

async function publish({ port }: TestBroker, count: number): Promise<void> {
  const { mqtt } = await connect(port);
  const send = (v: number) => mqtt.publishAsync(`mesh/v1/home/d${v % 7}/state`, JSON.stringify({ v }), { qos: 1 });
  await Promise.all(Array.from({ length: count }, (_, v) => send(v)));
}

const exact = (count: number) => ({ counts: { received: count, stored: count }, unknown: false, gaps: [] });

it('stores the readings of a broker that is down, returns, and is then wiped, each once', async () => {
  const site = await startSite(3);
  let gateway = await site.gateway();
  const { dataDir } = gateway;
  const until = (expected: object) =>
    eventually(async () => expect(await gateway.status()).toMatchObject(expected), WAIT_MS);
  await publish(site.b('b1'), 10);
  await until(exact(10));
  // Both replicas must know the epoch of b1's journal before b1 stops, and one may learn it up to 2 s after the other. Waiting for 3 health
  // reports lets a full report interval pass, which covers that delay.
  await site.untilCopied(3);

  await gateway.stop();
  await publish(site.b('b1'), 20);
  await site.b('b1').stop();
  gateway = await site.gateway({ dataDir });
  await until(exact(30));
  await site.start('b1');
  await until({ ...exact(30), origins: Array(3).fill({ state: 'up' }) });

  // The gateway is lost too, so a new one knows neither the journal nor the cursors.
  await gateway.stop();
  await publish(site.b('b1'), 40);
  await site.b('b1').stop();
  await site.wipe('b1');
  await site.start('b1');
  await publish(site.b('b1'), 5);
  gateway = await site.gateway();
  await until(exact(75));
  expect(site.readings()).toBe(75);
  await eventually(() => expect(['b2', 'b3'].map(site.copiesAt)).toEqual([1, 1]), WAIT_MS);

  // A gateway that missed all this gets the final counts from the holders, after their restart.
  await gateway.stop();
  for (const id of ['b2', 'b3'])
    await site
      .b(id)
      .stop()
      .then(() => site.start(id));
  gateway = await site.gateway({ dataDir });
  await until(exact(75));
});

it.each(
  firstOf([
    ['the new branch before the old one appears', 'new'],
    ['the old branch, which the new one then outgrows', 'old'],
    ['neither branch before the broker is wiped', 'neither'],
  ]),
)('stores both branches of a restored journal, if the gateway reads %s', async (_, first) => {
  const site = await startSite(3);
  const stop = (...ids: string[]) => Promise.all(ids.map((id) => site.b(id).stop()));
  const start = (...ids: string[]) => Promise.all(ids.map(site.start));
  let gateway = await site.gateway();
  const { dataDir } = gateway;
  const untilStored = (count: number) =>
    eventually(async () => {
      const status = await gateway.status();
      expect(site.readings()).toBe(count);
      expect(status).toMatchObject({ counts: { queued: 0, duplicates: 0, dropped: 0 } });
    }, WAIT_MS);
  await publish(site.b('b1'), 7);
  await untilStored(7);
  await gateway.stop();
  // Restoring b1 from a backup below forks its journal. Only b2 gets a copy of the old branch, and only b3 of the new one.
  const [ofOld, ofNew] = ['b2', 'b3'];
  await stop('b1', ofNew);
  await site.copyFolder('b1', 'backup');
  await start('b1');
  await publish(site.b('b1'), 14);
  if (first === 'old') {
    gateway = await site.gateway({ dataDir });
    await untilStored(21);
    await gateway.stop();
  }
  await stop('b1', ofOld);
  await site.wipe('b1');
  await site.copyFolder('backup', 'b1');
  await start('b1', ofNew);
  await publish(site.b('b1'), 28);
  if (first === 'neither') {
    await stop('b1');
    await site.wipe('b1');
    await start('b1');
  } else {
    gateway = await site.gateway({ dataDir }, ofNew);
    await untilStored(first === 'old' ? 49 : 35);
    await gateway.stop();
  }
  await start(ofOld);
  gateway = await site.gateway({ dataDir });
  await untilStored(49);
  await eventually(async () => {
    await gateway.status();
    expect(['b2', 'b3'].map(site.copiesAt)).toEqual([1, 1]);
  }, WAIT_MS);
  expect(site.readings()).toBe(49);
});

it("gives the survivor of two the other's readings, rules and clock steps, and records a gap", async () => {
  const site = await startSite(2);
  const consumer = await Consumer.at(site.b('b2').port);
  await site.untilCopied();
  const { epoch } = await consumer.state('b1');
  const rule = { topic: 'boiler/flow', device: 'boiler' };
  const change = { filter: rule.topic, added: { rule, addedMs: 1, by: 'olga' } };
  await consumer.ask('inputs', {
    type: 'inputs',
    origin: 'b1',
    inputs: { user: { username: 'olga', role: 'operator' }, change },
  });
  await publish(site.b('b1'), 3);
  site.timeTrust.record({ byMs: 60_000, toMs: Date.now(), cause: 'correction' });
  await publish(site.b('b1'), 3);
  const from = Array.from({ length: SHARD_COUNT }, (_, shard): [number, number] => [shard, 0]);
  const fetch = { type: 'fetch', epoch, from, waitMs: 0, rulesVersion: '' } as const;
  const original = await consumer.ask('batch', { ...fetch, origin: 'b1' });
  await site.b('b1').stop();
  const copied = await eventually(
    () => consumer.ask('batch', { ...fetch, origin: 'b2', copy: { broker: 'b1', epoch } }),
    WAIT_MS,
  );
  expect([...copied.messages].slice(0, original.messages.length)).toEqual([...original.messages]);
  expect(copied).toMatchObject({ eras: original.eras, rules: original.rules });
  expect(copied).toMatchObject({ eras: [{ offsetsMs: [60_000] }, {}], rules: { spans: [{ rule }] } });

  site.b('b2').broker.setPeers([], ['b1']);
  const gateway = await site.gateway({ config: { broker: { url: 'mqtt://127.0.0.1:1', removed: ['b1'] } } });
  const doubted = { counts: { received: 6, stored: 6 }, unknown: true, gaps: [{ node: 'b1', count: null }] };
  await eventually(async () => expect(await gateway.status()).toMatchObject(doubted), WAIT_MS);
  await eventually(() => expect(site.copiesAt('b2')).toBe(0), WAIT_MS);
});
