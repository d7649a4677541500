import { afterEach, expect, it, vi } from 'vitest';
import { newNtfyTopic } from '../../../../core/webhooks/index.ts';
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

/** Changes every word and punctuation mark of every sentence, and adds the phrases that would mislead a reader of sentences. */
function reword(): void {
  const garbled = (text: string) =>
    text.replace(/[a-z]{2,}/g, (word) => `q${[...word].reverse().join('')}`).replace(/[.:;,] /g, ' / ');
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
  await site.add({ name: 'leak', when: 'soil_temperature > 5 and leak == true', repeatMs: MINUTE, contacts });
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
