import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import type { Batch, ConsumeOptions } from '../../library/site/consume.ts';
import { openSite } from '../../library/site/index.ts';
import { eventually } from '../support/eventually.ts';
import { type TestNode, TestSite } from '../support/in-process/index.ts';

const DAY_MS = 86_400_000;

/** Runs a consumer that commits each batch, until `stop` or the end of the test. */
async function follow(node: TestNode, name: string, options: ConsumeOptions = {}, login?: object) {
  const { username, password, gateways } = node.endpoints;
  const own = gateways.find(({ http }) => Math.abs(Number(new URL(http).port) - node.portBase) < 50) ?? gateways[0];
  const site = await openSite({ username, password, ...login, apiUrl: own.http });
  const [batches, ended] = [[] as Batch[], new AbortController()];
  const done = (async () => {
    for await (const batch of site.consume(name, { ...options, signal: ended.signal })) {
      await batch.commit();
      batches.push(batch);
    }
  })();
  done.catch(() => {});
  const stop = async () => {
    ended.abort();
    await done.catch(() => {});
    await site.close();
  };
  onTestFinished(stop);
  const readings = () => batches.flatMap((batch) => batch.readings);
  const has = (count: number) => eventually(() => expect(readings().length).toBeGreaterThanOrEqual(count));
  return { batches, readings, has, events: () => batches.flatMap(({ events }) => events), done, stop };
}

const publish = (node: TestNode, device: string, values: object) =>
  node.cli('pub', `mesh/v1/${node.endpoints.site}/${device}/state`, JSON.stringify(values));

describe('a consumer on one node', () => {
  let site: TestSite;
  let node: TestNode;
  beforeAll(async () => {
    site = await TestSite.start();
    node = site.node;
  });
  afterAll(() => site?.destroy());
  const imported = async (device: string, daysAgo: number) => {
    const file = join(node.dataDir, 'old.csv');
    writeFileSync(file, `time,weight\n${new Date(Date.now() - daysAgo * DAY_MS).toISOString()},${daysAgo}\n`);
    await node.cli('store import', file, '--device', device);
  };

  it('gets past, live, late and imported readings once each, and resumes', async () => {
    const options = { from: '30d', where: 'name=hive*' };
    await imported('hive', 40);
    await imported('hive', 20);
    const first = await follow(node, 'orchard/copy', options);
    await first.has(1);
    await publish(node, 'other', { weight: 0 });
    await publish(node, 'hive', { weight: 1, isOpen: true, mode: 'éco', humidity: null });
    await first.has(2);
    await first.stop();
    expect(first.readings().map(({ values }) => values)).toEqual([
      { weight: 20 },
      { weight: 1, isOpen: 1, mode: 'éco', humidity: null },
    ]);

    await publish(node, 'hive', { weight: 2, ts: Date.now() - 2 * DAY_MS });
    await imported('hive', 10);
    await site.clock.advance(3_000);
    await eventually(async () => expect(await node.cli('status')).toMatch(/orchard\/copy +\S+ +\d/));
    const second = await follow(node, 'orchard/copy', options);
    await second.has(2);
    await publish(node, 'hive', { weight: 3 });
    await second.has(3);
    await eventually(async () => expect(await node.json('consumer list')).toMatchObject([{ lagMs: 0 }]));
    expect(second.readings().map(({ values }) => values['weight'])).toEqual([10, 2, 3]);

    const byKey = (all: Batch['readings']) => all.toSorted((one, other) => (one.key < other.key ? -1 : 1));
    const again = await follow(node, 'again', options);
    await again.has(5);
    expect(byKey(again.readings())).toEqual(byKey([...first.readings(), ...second.readings()]));
    const kept = await follow(node, 'again', { ...options, position: first.batches.at(-1)?.position });
    await kept.has(3);
    expect(byKey(kept.readings())).toEqual(byKey(second.readings()));
  });

  it("keeps to a reader's scope and own consumers, and reports deletions and renames", async () => {
    const { username, password } = await node.json('user add rita --role reader --device barn*');
    const rita = { username, password };
    await imported('barn', 5);
    await publish(node, 'barn', { weight: 6 });
    await publish(node, 'shed', { weight: 7 });
    const own = await follow(node, 'ritas', {}, rita);
    await own.has(2);
    await node.cli('data delete --yes --device shed');
    await node.cli('data delete --yes --device barn --to 1d');
    await node.cli('device rename barn barn2');
    await eventually(() => expect(own.events()).toHaveLength(2));
    expect(own.events()).toMatchObject([
      { type: 'deleted', devices: ['barn'] },
      { type: 'renamed', from: 'barn', to: 'barn2' },
    ]);
    await own.has(3);
    expect(own.readings().map(({ device, values }) => `${device} ${values['weight']}`)).toEqual([
      'barn 5',
      'barn 6',
      'barn2 6',
    ]);

    await (await follow(node, 'operators')).has(1);
    await expect((await follow(node, 'operators', {}, rita)).done).rejects.toThrow('another account');
    await node.cli('consumer remove ritas');
    await eventually(() => expect(Promise.race([own.done, site.clock.advance(1_000)])).rejects.toThrow('no consumer'));
  });

  it('starts over when its selector changes, and says when a rename takes a device away', async () => {
    await imported('pen1', 1);
    await imported('pen2', 2);
    const narrow = await follow(node, 'pens', { where: 'name=pen1' });
    await narrow.has(1);
    await narrow.stop();
    const wide = await follow(node, 'pens', { where: 'name=pen*' });
    await wide.has(2);
    expect(wide.readings().map(({ device }) => device)).toEqual(['pen1', 'pen2']);
    await publish(node, 'pen2', { weight: 3 });
    await wide.has(3);
    await node.cli('device rename pen2 stable');
    await eventually(() =>
      expect(wide.events()).toMatchObject([{ type: 'reset' }, { type: 'removed', devices: ['pen2'] }]),
    );
  });

  it('gets the readings of a device that enters its scope while it waits, and is told', async () => {
    const { username, password } = await node.json('user add olga --role reader --location Orchard');
    for (const device of ['tree1', 'tree2']) await node.cli('device add', device);
    await imported('tree1', 1);
    await node.cli('device set tree1 --location Orchard');
    const own = await follow(node, 'olgas', {}, { username, password });
    await own.has(1);
    await node.cli('device set tree2 --location Orchard');
    await imported('tree2', 2);
    await own.has(2);
    expect(own.readings().map(({ device }) => device)).toEqual(['tree1', 'tree2']);
    expect(own.events()).toMatchObject([{ type: 'included', devices: ['tree2'] }]);
  });

  it('says what is wrong with a request', async () => {
    const cases = [
      ['a b', {}, /letters/],
      ['bad', { from: 'soon' }, /not a time/],
      ['bad', { from: new Date(Number.NaN) }, /from/],
      ['bad', { position: 'x' }, /not a consumer's position/],
      ['bad', { where: 'hive' }, /KEY=VALUE/],
      ['bad', { devices: [] }, /no option devices/],
    ] as const;
    for (const [name, options, message] of cases)
      await expect((await follow(node, name, options as never)).done).rejects.toThrow(message);
  });
});

it('continues on another node when its own has stopped, without a quorum [full]', async () => {
  const site = await TestSite.start({ nodes: 2 });
  onTestFinished(() => site.destroy());
  const [one, two] = site.nodes as [TestNode, TestNode];
  const send = async (node: TestNode, from: number) => {
    for (let at = from; at < from + 6; at++) await publish(node, `d${at}`, { at });
  };
  const first = await follow(two, 'copy');
  await send(one, 0);
  await first.has(6);
  await first.stop();
  await send(one, 6);
  await two.interrupt();
  await send(one, 12);
  const second = await follow(one, 'copy');
  // A gateway that takes over may write a reading again, which repeats it.
  const got = () => new Set([...first.readings(), ...second.readings()].map(({ values }) => values['at']));
  await eventually(() => expect(got()).toEqual(new Set(Array(18).keys())));
  await two.up();
  await send(two, 18);
  await eventually(() => expect(got()).toEqual(new Set(Array(24).keys())));
  await eventually(async () => expect(await one.json('consumer list')).toMatchObject([{ lagMs: 0 }]));
});
