import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { damageProblems, recordDamage } from '../../../../core/base/files/index.ts';
import { seededRandom } from '../../../../core/base/random/index.ts';
import type { AutomationFault } from '../../../../core/protocol/automations/automation-facts.ts';
import { ofPart } from '../../../../core/protocol/status/finding.ts';
import { verdictOf } from '../../../../core/protocol/verdict.ts';
import { findingOf } from '../../../../core/protocol/wording/problem-text.ts';
import { undeliveredFindings } from '../../../../gateway/features/notifications/delivery/findings.ts';
import { clusterStatus } from '../../../support/cluster-status.ts';
import { bench, type Reported } from './bench.ts';

const DAY = 24 * 60;

function undelivered(...contacts: string[]): Reported[] {
  const event = { queuedMs: 0, targets: contacts.map((name) => `contact/${name}`), notification: {} };
  const targets = { labelOf: (target: string) => target.slice('contact/'.length) };
  return undeliveredFindings({ queue: new Map([[1, event]]), head: {} } as never, targets, 3_600_000);
}
const poll = (device: string, cause = 'No response') => findingOf('POLL_FAILED', { device }, { cause });
const diskFull = (part: string) => ofPart(part, [{ code: 'DISK_FULL', reason: `Writing /${part}: ENOSPC.` }]);
const automation = (name: string, ...automationFaults: AutomationFault[]): Reported => ({
  code: 'AUTOMATION_FAULT',
  reason: 'A fault.',
  automation: name,
  automationFaults,
});
const stale = (name: string): AutomationFault => ({
  kind: 'staleInput',
  automation: name,
  inputs: [{ device: 'bed', metric: 'temperature' }],
  more: 0,
});
const LOCKED: AutomationFault = { kind: 'lockedOut', automation: 'fan', maxRunMs: 3_600_000 };

it("announces bob's problem after ann's came twice", async () => {
  const { pass } = bench();
  for (const _ of [1, 2]) {
    expect(await pass(10, undelivered('ann'))).toEqual([expect.stringContaining('do not reach ann.')]);
    await pass(10);
  }
  expect(await pass(DAY, undelivered('bob'))).toEqual([
    'Notifications do not reach bob.',
    'Resolved: Notifications do not reach ann.',
  ]);
});

it('announces one problem once, whoever reports it and with whichever figures', async () => {
  const { pass } = bench();
  const backup = (values: Parameters<typeof findingOf>[2]) => [findingOf('BACKUP_FAILED', {}, values)];
  const failed = backup({ aspect: 'backup-failed', cause: 'No space' });
  const overdue = backup({ aspect: 'backup-overdue', part: 'gateway-1', host: 'pi', minutes: 61 });
  expect(await pass(5, failed)).toEqual(['The scheduled backup failed, and is retried: No space.']);
  expect(await pass(5, { 'gateway-1': failed, 'gateway-2': overdue })).toEqual([]);
  expect(await pass(5, { 'gateway-2': overdue })).toEqual([]);
});

it("gives a failed backup's cause, although another gateway sees it as overdue", async () => {
  const failed = findingOf('BACKUP_FAILED', {}, { aspect: 'backup-failed', cause: 'No space' });
  const overdue = findingOf(
    'BACKUP_FAILED',
    {},
    { aspect: 'backup-overdue', part: 'gateway-1', host: 'pi', minutes: 61 },
  );
  expect(await bench().pass(5, { 'gateway-1': [failed], 'gateway-2': [overdue] })).toEqual([
    expect.stringContaining('No space'),
  ]);
});

/** The problems of a site whose devices had a reading rejected in this order, `stepMs` apart. */
function rejectedEvery(stepMs: number, devices: string[]) {
  const outcomes = devices.map((device, at) => ({ device, outcome: 'rejected', code: 'X', lastMs: at * stepMs }));
  const delivery = { origins: [], gaps: [], counts: { rejected: 1 }, devices: outcomes };
  return verdictOf({
    brokers: [],
    gateways: [{ id: 'gateway-1', deadLetters: 1, ...clusterStatus() }],
    delivery,
  } as never);
}
const rejected = (...devices: string[]) => rejectedEvery(86_400_000, devices);

it('resolves no rejected readings until the dead letters are gone', async () => {
  const { pass } = bench();
  await pass(10, rejected('freezer'));
  expect(await pass(60, rejected('freezer', 'boiler'))).toEqual([expect.stringMatching(/^boiler sent/)]);
  expect(await pass(10)).toEqual([expect.stringMatching(/^Resolved.*freezer.*boiler/s)]);
});

it.each([
  { size: 10, shift: 1 },
  { size: 200, shift: 37 },
  { size: 60, shift: 0.25 },
])('announces the rejected readings of $size devices in turn, then stays quiet', async ({ size, shift }) => {
  const { pass, records } = bench();
  const messages: string[][] = [];
  for (let check = 0; check < 480; check++) {
    const devices = Array.from({ length: size }, (_, at) => `d${(at + Math.floor(check * shift)) % size}`);
    messages.push(await pass(0.5, rejectedEvery(1_000, devices)));
  }
  expect(messages.slice(0, 6).flat()).toHaveLength(1);
  expect(messages.flat().join()).not.toContain('Resolved');
  expect(messages.slice(240).flat()).toEqual([]);
  expect(records.size).toBeLessThan(25);
});

it("announces a device's rejected readings after another's came twice", async () => {
  const { pass } = bench();
  for (const _ of [1, 2]) {
    expect(await pass(10, rejected('freezer'))).toEqual([expect.stringMatching(/^freezer sent/)]);
    await pass(10);
  }
  expect(await pass(10, rejected('freezer', 'boiler'))).toEqual(['boiler sent readings that could not be recorded.']);
});

it('announces a second loss while the first is not acknowledged', async () => {
  const [{ pass }, folder] = [bench(), mkdtempSync(join(tmpdir(), 'lattice-losses-'))];
  onTestFinished(() => rmSync(folder, { recursive: true }));
  for (const lost of ["Ann's session is lost.", "Bob's session is lost."]) {
    await recordDamage(folder, { code: 'SESSIONS_LOST', file: '', lost });
    expect(await pass(10, ofPart('gateway-1', damageProblems(folder)))).toEqual([lost]);
  }
});

it("merges the reports of a node's broker and gateway, but not those of two nodes", async () => {
  const { pass } = bench();
  const first = { 'gateway-1': diskFull('gateway-1'), 'broker-1': diskFull('broker-1') };
  expect(await pass(5, first)).toEqual(['The disk of node-1 is full, so it cannot save readings. Free some space.']);
  expect(await pass(5, { 'broker-1': first['broker-1'] })).toEqual([]);
  expect(await pass(5, { 'broker-2': diskFull('broker-2') })).toEqual([
    'Resolved: The disk of node-1 is full, so it cannot save readings.',
    'The disk of node-2 is full, so it cannot save readings. Free some space.',
  ]);
});

it("treats each of an automation's faults as a problem", async () => {
  const { pass } = bench({ labels: { bed: 'Bed 1' } });
  expect(await pass(5, [automation('fan', stale('fan'))])).toEqual([
    'fan has no fresh reading of Temperature at Bed 1.',
  ]);
  expect(await pass(5, [automation('fan', stale('fan'), LOCKED)])).toEqual([
    'fan is locked out after its maximum run time of 1h. Check why, then press Resume on the Automations page.',
  ]);
  expect(await pass(5, [automation('fan', stale('fan'))])).toEqual([
    'Resolved: fan is locked out after its maximum run time.',
  ]);
});

it.each([
  [poll('meter1', 'http://ann:secret@meter/x did not respond'), 'Barn $& meter: (URL) did not respond.'],
  [
    { code: 'JOB_FAILING', reason: 'The job repair has failed 3 times in a row: EIO.', subject: { job: 'repair' } },
    'Routine maintenance (repair) keeps failing. See System in the console.',
  ],
  [
    { code: 'STATE_DAMAGED', reason: '/var/lib/x was damaged.', subject: { part: 'gateway-2' } },
    'A file on node-2 was damaged, and some data is lost. Check its disk.',
  ],
  [
    findingOf('HUB_COPY', { aspect: 'hub-copy', site: 'shop' }, undefined, ' Run `lattice site separate`.'),
    'A second copy of shop has called, and was refused.',
  ],
  [{ code: 'FUTURE', reason: 'No amqp://a:b@c', subject: { part: 'gateway-2' } }, 'node-2: No (URL).'],
  [{ code: 'FUTURE', subject: {}, reason: 'meter1: http://ann:secret@meter/x failed' }, 'meter1: (URL) failed.'],
])('words $code for the owner, case %#', async (finding, text) => {
  expect(await bench({ labels: { meter1: 'Barn $& meter' } }).pass(5, [finding])).toEqual([text]);
});

it.each(['wording-1', 'wording-2'])('sends the same messages if every reason is nonsense, seed %s', async (seed) => {
  async function run(reword?: () => string) {
    const { pass, sent, records } = bench(reword && { reword });
    const covered = automation('covered', stale('covered'));
    for (const _ of [1, 2, 3]) {
      await pass(10, [...undelivered('ann'), covered]);
      await pass(10, [poll('meter')]);
    }
    await pass(10, { 'gateway-2': [poll('meter', 'Refused'), poll('plug'), automation('fan', stale('fan'), LOCKED)] });
    await pass(10, {
      'gateway-1': [...undelivered('bob'), ...diskFull('gateway-1')],
      'broker-1': diskFull('broker-1'),
    });
    await pass(27 * 60);
    return { sent, records };
  }
  const random = seededRandom(seed);
  const word = (): string => random.below(2 ** 30).toString(36);
  const expected = await run();
  expect(await run(() => `${word()} ${word()}. ${word()}`)).toEqual(expected);
  const all = expected.sent.map(({ summary }) => summary).join('\n');
  for (const name of ['ann', 'bob', 'meter', 'plug', 'fan', 'node-1'])
    expect(all).toMatch(RegExp(`Resolved: .*${name}`));
  expect(all).not.toContain('covered');
});

it.each([
  'gateway-2',
  'DISK_FULL',
  'Hall. East wing; run `lattice status` --now',
  'The job repair has failed 3 times',
  'the condition holds',
  'temperature@other other:relay',
  'other',
])('shows the label "%s" as it is', async (label) => {
  const { pass } = bench({ labels: { meter: label, bed: label, other: 'Wrong' } });
  const clock = findingOf('DEVICE_CLOCK_WRONG', { device: 'meter' }, { label, offset: '6 min' });
  const lines = [
    `${label}: No response.`,
    `The clock of ${label} is 6 min slow, so its readings are stored at the wrong time.`,
    `Notifications do not reach ${label}.`,
    `fan has no fresh reading of Temperature at ${label}.`,
  ];
  const findings = [poll('meter'), clock, ...undelivered(label), automation('fan', stale('fan'))];
  expect(await pass(5, findings)).toEqual([lines.join('\n')]);
  expect(await pass(5)).toEqual([lines.map((line) => `Resolved: ${line}`).join('\n')]);
});

describe('after an upgrade from 0.5.0', () => {
  const ANN = 'Notifications do not reach ann.';

  it.each([{}, { state: 'absent', returns: 1 }])('repeats a lasting problem once, with a record %j', async (more) => {
    const { pass, storeReleased } = bench();
    storeReleased('ALERT_UNDELIVERED/', ANN, more);
    expect(await pass(120, undelivered('ann'))).toEqual([ANN]);
    expect(await pass(120)).toEqual([`Resolved: ${ANN}`]);
  });

  it('announces the end of a stored problem', async () => {
    const { pass, storeReleased } = bench();
    storeReleased('ALERT_UNDELIVERED/', ANN);
    expect(await pass(120)).toEqual([`Resolved: ${ANN}`]);
  });

  it('keeps a disk warning that is between its two thresholds', async () => {
    const { pass, storeReleased, state } = bench();
    storeReleased('DISK_FILLING/node-1', 'The disk of node-1 will be full in about 20 days.');
    state.fullInDays = 40;
    expect(await pass(120)).toEqual([expect.stringMatching(/^The disk of node-1 will be full/)]);
  });
});
