import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { HOUR_MS, MINUTE_MS } from '../../core/base/time/units.ts';
import { eventually } from '../support/eventually.ts';
import { FakeClock } from '../support/fake-clock.ts';
import { TestClock, TestNode } from '../support/in-process/index.ts';
import { latticeProcess, type TestMesh } from '../support/mesh.ts';
import { describeWithPeers } from '../support/peers.ts';
import { firstOf } from '../support/tier.ts';
import { WebhookReceiver } from '../support/webhook.ts';
import {
  type AgedSite,
  END_MS,
  INTERVAL_MS,
  outputOf,
  runSensors,
  SENSORS,
  TOTALS,
  WEBHOOK_PORT,
} from './aged-scenario.ts';
import { type Archive, extractData, releases, useSavedKeys } from './releases.ts';
import { KEY, prepareNode, recordedSite, rows, startNode } from './serve-scenario.ts';

const OPENED_MS = END_MS + 2 * MINUTE_MS;

async function restore(release: string, file: Archive, node: TestMesh): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'lattice-snapshot-'));
  try {
    extractData(release, folder, file);
    useSavedKeys(release);
    if (file === 'snapshot.tar.gz') return void (await node.cli('restore', folder));
    writeFileSync(join(folder, 'key'), KEY, { mode: 0o600 });
    const options = ['--encryption-key-file', join(folder, 'key'), '--data', node.dataDir];
    expect(await latticeProcess('restore', folder, ...options)).toMatchObject({ code: 0 });
  } finally {
    rmSync(folder, { recursive: true });
  }
}

async function expectWhole(release: string, node: TestMesh): Promise<void> {
  const { totals, outputs } = recordedSite<AgedSite>(release, 'aged.tar.gz');
  await eventually(async () => expect(await rows(node, TOTALS)).toEqual(totals));
  for (const [line, output] of Object.entries(outputs))
    await eventually(async () => expect(await outputOf(node, line), line).toMatchObject(output));
}

const CASES = (['aged.tar.gz', 'snapshot.tar.gz'] as const).flatMap((file) =>
  releases(file)
    .toReversed()
    .map((release) => [file, release] as const),
);

describe.each(firstOf(CASES))('%s of %s', (file, release) => {
  let clock: TestClock;
  let node: TestNode;
  let phone: WebhookReceiver;

  beforeAll(async () => {
    clock = TestClock.install(OPENED_MS);
    [node, phone] = [await TestNode.prepare(), await WebhookReceiver.start(WEBHOOK_PORT)];
    if (file === 'aged.tar.gz') extractData(release, node.dataDir, file);
    else await restore(release, file, node);
    await node.up();
  });
  afterAll(() => Promise.all([node.destroy(), phone.stop()]).finally(() => clock.uninstall()));

  /** Runs until `hours` after the recording. The sensors report as they did then, except for those that are `silent`. */
  const runUntil = (hours: number, ...silent: string[]) =>
    runSensors(
      { node, clock },
      [Math.ceil(clock.wallMs() / INTERVAL_MS) * INTERVAL_MS, END_MS + hours * HOUR_MS],
      (device, atMs) => !silent.includes(device) && (device === 'dead' || SENSORS[device]!(atMs)),
    );
  const messagesOn = (device: string) => phone.notifications.filter(({ devices }) => devices.includes(device));

  /** 0.5.0 took these sensors' gaps for normal. Later releases have already reported them, and keep one alert open for each. */
  const flapping = release === '0.5.0' ? [] : ['lossy', 'cold-room'];

  it('has the readings, meter roles, tariffs and costs', () => expectWhole(release, node));

  it('continues the "no data" alert without a second message, and ends it at the next reading', async () => {
    await runUntil(0.5, 'dead', 'lossy');
    const { active } = await node.json('alert list');
    expect(active).toMatchObject(
      ['dead', ...flapping].map((device) => ({ rule: 'warm', device, state: 'firing', isMissing: true })),
    );
    expect(messagesOn('dead')).toEqual([]);
    await runUntil(0.7, 'lossy');
    await eventually(() => expect(messagesOn('dead')).toMatchObject([{ state: 'resolved' }]));
  });

  if (flapping.length > 0) {
    it('keeps the alerts of sensors that drop out open without a second message, and lets an inverter sleep [full]', async () => {
      await runUntil(12, 'lossy');
      const { active } = await node.json('alert list');
      expect(active).toMatchObject(flapping.map((device) => ({ device, state: 'firing', isFlapping: true })));
      expect([...flapping, 'inverter', 'steady'].flatMap(messagesOn)).toEqual([]);
    });
    return;
  }

  it('misses a sensor within 4 hours, although the release had learned to wait 18 [full]', async () => {
    await runUntil(4, 'lossy');
    expect(messagesOn('lossy')).toMatchObject([{ state: 'firing', isMissing: true }]);
  });

  it("reports a cold room's nightly pause within 4 hours, and lets an inverter sleep [full]", async () => {
    await runUntil(12, 'lossy');
    expect(messagesOn('cold-room')).toMatchObject([{ state: 'firing', isMissing: true }]);
    expect(['inverter', 'steady'].flatMap(messagesOn)).toEqual([]);
  });
});

describeWithPeers('an encrypted snapshot', ['faketime'], () => {
  it.each(firstOf(releases('snapshot-encrypted.tar.gz').toReversed()))(
    'of %s has the readings, meter roles, tariffs and costs',
    async (release) => {
      const clock = new FakeClock(OPENED_MS - Date.now());
      // The node runs as a separate process, since an encryption key applies to the whole process.
      const node = Object.assign(await prepareNode(), { env: clock.env });
      onTestFinished(() => node.destroy().finally(() => clock.destroy()));
      await restore(release, 'snapshot-encrypted.tar.gz', node);
      const keyFolder = await startNode(node, true);
      onTestFinished(() => rmSync(keyFolder, { recursive: true }));
      await expectWhole(release, node);
    },
  );
});
