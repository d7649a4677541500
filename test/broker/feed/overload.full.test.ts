import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { connectAsync } from 'mqtt';
import { expect, onTestFinished, test } from 'vitest';
import { fullStatus } from '../../../cli/offline/status/status.ts';
import { queryStore } from '../../../core/site/local-mesh/store-query.ts';
import { eventually } from '../../support/eventually.ts';
import { lattice, TestMesh } from '../../support/mesh.ts';

const WAIT_MS = 240_000;

/** A real `lattice serve` with a codec for `tanks/+`, and a rule that watches a freezer. */
async function startSite(work: string, journalBytesMax = 2 ** 30) {
  const node = Object.assign(await TestMesh.prepare(), { command: 'serve' });
  onTestFinished(() => node.destroy());
  node.configure({ broker: { journal: { bytesMax: journalBytesMax } } });
  await node.up();
  const codec = join(node.dataDir, 'codec.js');
  writeFileSync(codec, `function decodeUplink({ bytes }) { ${work} return { data: { level: bytes[0] } }; }`);
  for (const args of [
    ['input', 'add', 'tanks/{device}', '--codec', codec],
    ['alert', 'add', 'warm', '--when', 'temperature > -15'],
  ]) {
    const { code, stderr } = await lattice(...args, '--data', node.dataDir);
    expect(code, stderr).toBe(0);
  }
  const { username, password } = node.endpoints;
  const connect = async () => {
    const client = await connectAsync({ ...node.broker(0), username, password, reconnectPeriod: 0 });
    onTestFinished(() => client.endAsync(true));
    return client;
  };
  const freezer = await connect();
  await freezer.subscribeAsync('lattice/alerts/home/warm', { qos: 1 });
  const storedLevels = async () =>
    Number((await queryStore(node.endpoints, 'SELECT count(level) FROM reading'))[0]?.values[0]?.[1] ?? 0);
  const raiseAlarm = async () => {
    const [alert, startMs] = [new Promise((resolve) => freezer.once('message', resolve)), performance.now()];
    await freezer.publishAsync('mesh/v1/home/freezer/state', '{"temperature":-5}', { qos: 1 });
    await alert;
    console.log(`The alarm took ${Math.round(performance.now() - startMs)} ms.`);
  };
  const expectStored = (count: number) =>
    eventually(
      async () => {
        const { delivery } = await fullStatus(node.dataDir);
        expect(delivery?.counts).toMatchObject({ dropped: 0, rejected: 0, queued: 0 });
        expect(await storedLevels()).toBe(count);
      },
      WAIT_MS,
      1_000,
    );
  return { connect, raiseAlarm, storedLevels, expectStored };
}

test("an alarm does not wait for another device's frames to a slow codec", { timeout: WAIT_MS }, async () => {
  const site = await startSite("for (let turn = 0; turn < 60; turn++) 'x'.repeat(50000).toUpperCase();");
  const tank = await site.connect();
  await Promise.all(Array.from({ length: 100 }, (_, at) => tank.publishAsync('tanks/a', Buffer.of(at), { qos: 1 })));
  await site.raiseAlarm();
  expect(await site.storedLevels()).toBeLessThan(50);
  await site.expectStored(100);
});

test('1,500 moderate publishers are slowed, and a small journal drops nothing', { timeout: WAIT_MS }, async () => {
  const site = await startSite('', 8 * 2 ** 20);
  const tanks = [];
  while (tanks.length < 1_500) tanks.push(...(await Promise.all(Array.from({ length: 50 }, site.connect))));
  let [acknowledged, isOver] = [0, false];
  const publishing = Promise.all(
    tanks.map(async (tank, at) => {
      while (!isOver) {
        await Promise.all([tank.publishAsync(`tanks/t${at}`, Buffer.alloc(1_024, 1), { qos: 1 }), sleep(75)]);
        acknowledged++;
      }
    }),
  );
  // Three times what the journal holds.
  await eventually(() => expect(acknowledged).toBeGreaterThan(24 * 1_024), WAIT_MS, 250);
  await site.raiseAlarm();
  isOver = true;
  await publishing;
  await site.expectStored(acknowledged);
});
