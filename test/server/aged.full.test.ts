import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { EmbeddedStoreClient } from '../../gateway/outputs/index.ts';
import { Points } from '../../store/engine/points.ts';
import { publish } from '../bench/aged/history.ts';
import { databaseOf } from '../bench/aged/sites.ts';
import { rows } from '../compatibility/serve-scenario.ts';
import { eventually } from '../support/eventually.ts';
import { TestNode } from '../support/in-process/index.ts';

/*
 * Checks that jobs and commands do not scan a node's whole history. A full scan gives the same results as the optimized code, so these
 * tests count the rows that the store reads.
 */
const [DAY_S, STEP_S] = [86_400, 180];
const HISTORY = (3 * DAY_S) / STEP_S;
/**
 * The first reading's time: midnight UTC five days ago. The history fills three days, and readings added later fall on the fourth. That day
 * is also over, so the results do not depend on when the test runs.
 */
const START_S = (Math.floor(Date.now() / 1_000 / DAY_S) - 5) * DAY_S;
const NEVER = '0 0 29 2 *';

async function expectFewReads(name: string, work: () => Promise<unknown>): Promise<void> {
  const { runs } = Points.prototype;
  let count = 0;
  const spy = vi.spyOn(Points.prototype, 'runs').mockImplementation(function* (this: Points, of, series, range, field) {
    for (const run of runs.call(this, of, series, range, field)) {
      // Do not count descending reads: a search for the newest value receives a run of many rows, but reads only the last.
      if (of.policy.isDefault && !range.isDescending) count += run.to - run.from;
      yield run;
    }
  });
  await work().finally(() => spy.mockRestore());
  expect(count, `readings read by ${name}`).toBeLessThan(HISTORY / 3);
}

/** Retries `expectFewReads`, since a first run may fill a cache or overlap background work. A missed fast path fails every attempt. */
const expectCheap = (name: string, work: () => Promise<unknown>) =>
  eventually(() => expectFewReads(name, work), 30_000);

const nodes: TestNode[] = [];
const destroyAll = () => Promise.all(nodes.splice(0).map((node) => node.destroy()));
const run = (node: TestNode, job: string) => eventually(() => node.cli(`jobs run ${job} --wait`), 60_000);

async function start(...args: string[]): Promise<TestNode> {
  const node = await TestNode.prepare();
  nodes.push(node);
  const jobs = { consumption: NEVER, rollups: NEVER, retention: NEVER };
  node.configure({ gateway: { jobs, uplink: { intervalMs: 500 } } });
  await node.up(...args);
  return node;
}

/** Each reading adds 1 kWh. */
interface Meter {
  node: TestNode;
  site: string;
  device: string;
  readings: number;
}

async function addReadings(meter: Meter, length: number): Promise<void> {
  const { url, db, authorization } = databaseOf(meter.node);
  const body = Array.from({ length }, () => meter.readings++)
    .map(
      (at) =>
        `reading,device=${meter.device},site=${meter.site} energy=${9_000 + at},tq="sync" ${START_S + at * STEP_S}`,
    )
    .join('\n');
  const response = await fetch(`${url}/write?db=${db}&precision=s`, {
    method: 'POST',
    body,
    headers: { authorization },
  });
  expect(response.status).toBe(204);
}

async function startWithHistory(): Promise<Meter> {
  const meter = { node: await start(), site: 'home', device: 'meter', readings: 0 };
  await addReadings(meter, HISTORY);
  return meter;
}

async function expectCheapJobs(meter: Meter, ...more: string[]): Promise<void> {
  for (const job of ['rollups', 'consumption', ...more]) {
    await run(meter.node, job);
    await expectCheap(job, () => addReadings(meter, 1).then(() => run(meter.node, job)));
  }
}

/**
 * Adds a reading that the background jobs (rollups, consumption) have not aggregated yet, and checks that CLI commands still read only a
 * few rows from the store.
 */
async function expectCheapCommands(meter: Meter, node = meter.node): Promise<void> {
  await addReadings(meter, 1);
  const isOwn = meter.site === 'home';
  await expectCheap('data consumption', async () => {
    const site = isOwn ? [] : ['--site', meter.site, '--device', meter.device];
    const lines = (await node.cli('data consumption --metric energy --from 9d --format ndjson', ...site))
      .trim()
      .split('\n');
    expect(lines.reduce((sum, line) => sum + JSON.parse(line).consumption, 0)).toBeCloseTo(meter.readings - 1, 2);
  });
  await expectCheap('status', async () => {
    const status = await node.cli('status --json').catch(String);
    expect(Number(/"storePoints": ?(\d+)/.exec(status)?.[1]), status).toBe(isOwn ? meter.readings : 0);
  });
}

describe('a node with history', () => {
  let meter: Meter;
  beforeAll(async () => {
    meter = await startWithHistory();
  });
  afterAll(destroyAll);

  it('reads only new readings in jobs and commands', async () => {
    await expectCheapJobs(meter);
    await expectCheapCommands(meter);
  });

  it('renames a meter in the store, and then reads only new readings again', async () => {
    // Spy on `move` instead of counting the rows read: a rename also starts the consumption job, so the count would depend on timing.
    const move = vi.spyOn(EmbeddedStoreClient.prototype, 'move');
    meter.device = 'main';
    await meter.node.cli('device rename meter main');
    expect(move).toHaveResolvedWith(expect.objectContaining({ isMoved: true }));
    move.mockRestore();
    await expectCheapJobs(meter);
    await expectCheapCommands(meter);
  });

  it('has a hub that reads only new readings', async () => {
    const hub = await start();
    await meter.node.cli('hub connect --history', (await hub.json('hub invite shop')).token);
    await eventually(() => meter.node.cli('hub backfill'), 60_000);
    // Publish a live reading, since the hub stores consumption only for metrics that a device has reported. The history does not count, as
    // the test wrote it directly to the store.
    await publish(meter.node.endpoints, 1, 0);
    const stored = `SELECT amount FROM "1h".lattice_consumption WHERE device = 'main' LIMIT 1`;
    await eventually(async () => expect(await rows(hub, stored)).toHaveLength(1), 90_000);
    // Stop the site, since its periodic comparisons with the hub read history, which would add to the rows counted.
    await meter.node.interrupt();
    const copy = { ...meter, node: hub, site: 'shop' };
    await expectCheapCommands(copy);
  });
});

describe('three nodes with history', () => {
  let meter: Meter;
  beforeAll(async () => {
    meter = await startWithHistory();
    while (nodes.length < 3) await start('--join', (await meter.node.json('token create')).token);
  });
  afterAll(destroyAll);

  it('read only new readings in jobs and commands', async () => {
    await expectCheapJobs(meter, 'repair');
    for (const node of nodes) await expectCheapCommands(meter, node);
  });

  it('read only new readings while one is down', async () => {
    await nodes[2]?.interrupt();
    await expectCheapCommands(meter);
  });
});
