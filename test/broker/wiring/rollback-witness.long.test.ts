import { appendFileSync, cpSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, it, onTestFinished } from 'vitest';
import { eventually } from '../../support/eventually.ts';
import { TestClock } from '../../support/in-process/index.ts';
import { firstOf } from '../../support/tier.ts';
import { Site } from '../session-failover/site.ts';
import { connect } from '../support/harness.ts';

const YEAR_MS = 365 * 86_400_000;
let clock: TestClock;
let site: Site;

beforeEach(async () => {
  clock = TestClock.install('2031-01-01');
  onTestFinished(() => clock.uninstall());
  site = await Site.start(['a', 'b']);
  for (const id of ['a', 'b']) await received(id);
});

const pass = (seconds: number) => clock.advance(seconds * 1_000, { stepMs: 500, shortMs: 100 });

async function publish(payload: string): Promise<void> {
  const { mqtt } = await connect(site.at('a').port);
  await mqtt.publishAsync('pump/set', payload, { qos: 1 });
  await mqtt.endAsync();
}

let marks = 0;
/** Empties the queue of the persistent session at a broker. */
async function received(id: string): Promise<string[]> {
  const mark = `mark ${++marks}`;
  const client = await connect(site.at(id).port, { clientId: `pump-${id}`, clean: false });
  await client.mqtt.subscribeAsync('pump/set', { qos: 1 });
  await publish(mark);
  await eventually(() => expect(client.payloads()).toContain(mark));
  await client.mqtt.endAsync();
  return client.payloads().filter((payload) => !payload.startsWith('mark'));
}

/** Copies the data folder of the broker `a`. The returned function stops that broker and replaces its folder with the copy. */
function image({ isRunning }: { isRunning: boolean }): () => Promise<void> {
  const { dataDir } = site.at('a');
  const copy = `${dataDir}-${++marks}`;
  cpSync(dataDir, copy, { recursive: true, filter: (path) => !/lock|\.tmp/.test(path) });
  // To imitate a copy of a running broker, append a torn write. The broker then assumes that its last records may be lost, as it does after
  // a reboot with the journal open.
  const segment = readdirSync(join(copy, 'journal')).findLast((name) => name.endsWith('.log'));
  if (isRunning) appendFileSync(join(copy, 'journal', segment as string), 'torn');
  return async () => {
    await site.at('a').stop();
    rmSync(dataDir, { recursive: true });
    cpSync(copy, dataDir, { recursive: true });
  };
}

/**
 * Asserts which messages are queued for the persistent sessions at brokers `a` and `b`. Reading `b` first waits until `a` forwards messages
 * to it.
 */
async function expectQueued(atA: string[], atB = atA): Promise<void> {
  expect(await received('b')).toEqual(atB);
  expect(await received('a')).toEqual(atA);
}

it.each(
  firstOf([
    { name: 'a running broker', isRunning: true },
    { name: 'a broker that later lost power', isCut: true },
    { name: 'a broker that had met no peer', isUnlinked: true, seconds: 0 },
    {
      name: 'a running broker that had met no peer and later lost power',
      isRunning: true,
      isUnlinked: true,
      isCut: true,
    },
  ]),
)('drops the old commands in an image of $name', async ({ isRunning = false, isCut, isUnlinked, seconds = 140 }) => {
  if (isUnlinked) {
    for (const id of ['a', 'b']) await site.at(id).stop();
    await site.boot('a');
  }
  await publish('ON');
  await pass(1);
  if (!isRunning) await site.at('a').stop();
  const rollBack = image({ isRunning });
  if (!isRunning) await site.boot('a');
  if (isUnlinked) await site.boot('b');
  await site.linked();
  await publish('OFF');
  await expectQueued(['ON', 'OFF']);
  if (isCut) {
    await pass(70);
    await image({ isRunning: true })();
    await site.revive();
  }
  await pass(seconds);

  await rollBack();
  await site.at('b').stop();
  await site.boot('a');
  await publish('alone');
  await site.at('a').stop();
  await site.boot('b');
  await site.revive();
  await pass(2);
  await expectQueued(['alone']);

  await publish('later');
  await site.at('a').stop();
  await site.revive();
  await expectQueued(['later']);
  expect(site.at('a').codes()).not.toContain('JOURNAL_OLDER');
});

it.each([
  { name: 'with the clock a year behind', stepMs: -YEAR_MS },
  { name: 'that loses a whole run, with the clock a year ahead', stepMs: YEAR_MS, isRunLost: true },
  { name: 'that loses the list of runs', isFileLost: true },
])('keeps the queues after a power cut $name', async ({ stepMs = 0, isRunLost, isFileLost }) => {
  await publish('ON');
  expect(await received('b')).toEqual(['ON']);
  await pass(140);
  // The disk loses its last minute of synced writes.
  const cut = image({ isRunning: true });
  clock.setWallMs(clock.wallMs() + stepMs);
  if (isRunLost) {
    await site.at('a').stop();
    await site.revive();
  }
  await pass(60);
  await cut();
  if (isFileLost) for (const name of ['witness.json', 'witness.json.mirror']) rmSync(join(site.at('a').dataDir, name));
  await site.revive();
  await expectQueued(['ON'], []);
  expect(site.at('a').codes()).not.toContain('JOURNAL_OLDER');
});

it('counts the dropped backlog of the peer that proves a rollback by time', async () => {
  const listen = () => connect(site.at('b').port, { clientId: 'gaps', clean: false });
  const { mqtt } = await listen();
  await mqtt.subscribeAsync('mesh/v1/+/a/linkgap', { qos: 1 });
  await mqtt.endAsync();
  await site.at('b').stop();
  for (const payload of ['1', '2', '3']) await publish(payload);
  const rollBack = image({ isRunning: true });
  await site.boot('b');
  await site.linked();
  await expectQueued(['1', '2', '3']);
  await pass(140);
  await rollBack();
  await site.revive();
  await pass(2);
  const gaps = await listen();
  await eventually(() => expect(gaps.payloads()).toHaveLength(1));
  const gap = JSON.parse(gaps.payloads()[0] as string);
  expect(gap).toMatchObject({ node: 'a', to: 'b' });
  expect(gap.count).toBeGreaterThanOrEqual(3);
});

it('keeps the queues of a wiped broker that restarts before it links', async () => {
  await pass(160);
  for (const id of ['a', 'b']) await site.at(id).stop();
  rmSync(site.at('a').dataDir, { recursive: true });
  await site.boot('a');
  await received('a');
  await publish('ON');
  await site.at('a').stop();
  await site.boot('b');
  await site.revive();
  await expectQueued(['ON']);
});
