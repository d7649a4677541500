import { afterEach, expect, it, vi } from 'vitest';
import { z } from 'zod';
import { consensusWarnings } from '../../../../cli/views/cluster-table.ts';
import { LatticeError, type Part } from '../../../../core/base/errors/index.ts';
import { errorOf } from '../../../../core/clients/gateway-client/index.ts';
import { consensusCauseOf } from '../../../../core/protocol/status/consensus-status.ts';
import { newNtfyTopic } from '../../../../core/protocol/webhooks/index.ts';
import { explain } from '../../../../dashboards/console/web/errors.ts';
import { checked, describeError } from '../../../../gateway/api/errors.ts';
import { SENTENCES } from '../../../../gateway/features/alerts/core/sentences.ts';
import { Role } from '../../../../gateway/features/alerts/engine/role.ts';
import { WebhookReceiver } from '../../../support/webhook.ts';
import { Site } from './site.ts';

const S = 1_000;
const MINUTE = 60 * S;
const { cause } = Role.prototype;
const machines = { 'gateway-1': 'node-1', 'gateway-2': 'node-2' };
const vaults = Array.from({ length: 10 }, (_, at) => `vault-${at}`);

afterEach(() => vi.restoreAllMocks());

const garbled = (text: string) =>
  text.replace(/[a-z]{2,}/g, (word) => `q${[...word].reverse().join('')}`).replace(/[.:;,] /g, ' / ');

/** Changes every word and punctuation mark of every sentence, and adds the phrases that would mislead a reader of sentences. */
function reword(): void {
  for (const [kind, sentence] of Object.entries(SENTENCES))
    vi.spyOn(SENTENCES, kind).mockImplementation(
      (context) => `The site ${garbled(sentence(context))} / has a new sensor; 3 still firing`,
    );
  vi.spyOn(Role.prototype, 'cause').mockImplementation(function () {
    return { ...cause.call(this), text: 'Nobody acknowledges with one copy' };
  });
}

/** Runs a site through many kinds of alert. Returns what programs, the owner and a scoped user receive. */
async function run() {
  const [site, ntfy] = [await Site.start(undefined, { machines }), await WebhookReceiver.start()];
  const pass = async (ms: number) => {
    await site.pass(ms);
    while (site.service.engine.mirror.queue.size > 0) await site.pass(0.01);
  };
  const report = async (values, devices: string[], ms = 2 * S) => {
    for (const device of devices) site.send(device, values);
    await pass(ms);
  };
  await site.settle(site.service.setup.setServices({ ntfy: new URL(ntfy.url).origin, allowsStaff: true }, 'ada'));
  const topics = { ada: newNtfyTopic(), xia: newNtfyTopic() };
  for (const [username, topic] of Object.entries(topics)) {
    const scope = username === 'xia' ? { devices: ['xia-*'], locations: [] } : undefined;
    site.accounts.users.set(username, { scope });
    await site.settle(site.service.setup.setOwn({ service: 'ntfy', topic }, { username, role: 'staff' }));
  }
  await site.label('room', { label: 'Cold room' });
  const contacts = ['ada', 'xia'];
  await site.add({ name: 'room', label: 'Cold room is too warm', when: 'temperature > 5', device: 'room', contacts });
  await site.add({
    name: 'leak',
    when: 'soil_temperature > 5 and leak == true',
    device: 'bed',
    repeatMs: MINUTE,
    contacts,
  });
  await site.add({ name: 'all', when: 'dew_point > -15', contacts });
  await site.add({ name: 'nodes', when: 'node down', contacts: ['ada'] });
  await report({ temperature: 10 }, ['room']);
  await report({ temperature: 0 }, ['room']);
  await report({ soil_temperature: 10, leak: true }, ['bed']);
  await report({ soil_temperature: 20, leak: true }, ['bed'], 65 * S);
  await report({ leak: false }, ['bed']);
  await report({ dew_point: 0 }, ['xia-1', 'xia-2', ...vaults]);
  await report({ dew_point: -20 }, ['xia-1'], 65 * S);
  await report({ dew_point: -20 }, ['xia-2', ...vaults], 65 * S);
  const history = await site.settle(site.service.history({ limit: 99, units: 'us' }));
  site.cutOff.add('gateway-2');
  await site.kill('gateway-1');
  await pass(60 * S);
  site.cutOff.clear();
  site.boot('gateway-1');
  await pass(30 * S);
  await Promise.all([site.stop(), ntfy.stop()]);
  expect(site.errors).toEqual([]);
  const messages = (topic: string) => ntfy.requests.filter(({ path }) => path.includes(topic));
  const decisions = {
    published: site.sent.map(({ rule, state, devices, value }) => ({ rule, state, devices, value })),
    titles: Object.values(topics).map((topic) => messages(topic).map(({ headers }) => headers['title'])),
    amounts: history.flatMap(({ text }) => text?.match(/-?\d+ °[CF]/g) ?? []),
    namedToStaff: messages(topics.xia).map(({ body }) => body.match(/-\d\b(?! °)/g)),
  };
  return { decisions, sent: site.sent };
}

it('decides titles, units, scopes and repeats the same, however the sentences are worded', async () => {
  const usual = await run();
  reword();
  const reworded = await run();
  expect(reworded.decisions).toEqual(usual.decisions);
  for (const [at, { summary }] of reworded.sent.entries()) expect(summary).not.toBe(usual.sent[at].summary);

  const [[owner, staff], { amounts }] = [usual.decisions.titles, usual.decisions];
  expect(owner).toEqual([
    'Cold room is too warm',
    'Cold room is no longer too warm',
    'Alarm: leak (bed)',
    'Reminder: leak (bed)',
    'Over: leak (bed)',
    'Alarm: all (12 alerts)',
    'Partly over: all',
    'Over: all (11 alerts)',
    'Alarm: nodes (gateway-1)',
    'Over: nodes (gateway-1)',
  ]);
  expect(staff).toEqual(['Alarm: all (2 alerts)', 'Partly over: all', 'Over: all']);
  expect(amounts).toEqual(expect.arrayContaining(['50 °F', '41 °F']));
  expect(amounts.join()).not.toContain('°C');
  expect(JSON.stringify(usual.sent)).not.toContain('facts');
});

/** An error as a client receives it, with other words, and with those that would mislead a reader of sentences. */
function misworded(error: unknown): LatticeError {
  const { code, message, facts } = errorOf(JSON.stringify(describeError(error)))!;
  const misleading = 'name: EIO rolled back --label ';
  const parts = facts?.parts?.map((part): Part => (typeof part === 'string' ? garbled(part) : part));
  return new LatticeError(code, parts ? [misleading, ...parts] : misleading + garbled(message), { facts });
}

it('places an error at the same field, however it is worded', async () => {
  const fields = ['name', 'label', 'until', 'hysteresis', 'forMs'].map((name) => ({ label: name, name }));
  const site = await Site.start();
  const requests = [
    () => site.add({ name: 'a', when: 'silent', until: 'temperature < 3' }),
    () => site.add({ name: 'a', when: 'temperature > 5', until: 'silent' }),
    () => site.add({ name: 'a', when: 'temperature > 5', until: 'temperature < 3', hysteresis: 1 }),
    () => checked(z.object({ forMs: z.number().min(0) }), { forMs: -1 }),
  ];
  const places = [];
  for (const request of requests) places.push(explain(await Promise.try(request).catch(misworded), fields).field?.name);
  await site.stop();
  expect(places).toEqual(['until', 'until', 'until', 'forMs']);
});

it.each([
  [new LatticeError('DISK_FAILED', 'EROFS'), 'until its disk works'],
  [new LatticeError('DISK_FULL', 'No space'), 'until its disk works'],
  [new LatticeError('RAFT_STORAGE_DAMAGED', 'Old', { facts: { values: { isRolledBack: true } } }), 'by itself'],
  [new LatticeError('RAFT_STORAGE_DAMAGED', 'Corrupt'), 'To rejoin'],
])('gives the same advice for %s, however it is worded', (error, advice) => {
  const failure = misworded(error);
  const agreement = { role: 'failed', reason: failure.message, cause: consensusCauseOf(failure) } as never;
  expect(consensusWarnings([{ id: 'g', agreement }])[0]).toContain(advice);
});
