import { expect, it, onTestFinished } from 'vitest';
import { alertItems, eventItems } from '../../../../gateway/features/uplink/state/items.ts';
import { WebhookReceiver } from '../../../support/webhook.ts';
import { TestHub } from '../hub/directory-fixture.ts';
import { Site } from './site.ts';

/** An alert that began in 1970 by the site's clock. */
const WARM = { rule: 'warm', device: 'cold', sinceMs: 1, isSilenced: false, severity: 'critical', text: 'Too warm' };
const DOOR = { ...WARM, severity: 'warning', text: 'Door open' };

async function start(rule: object = {}) {
  const site = await Site.start();
  onTestFinished(() => site.stop());
  const hub = new TestHub(site.clock);
  site.sites = () => hub.directory.contacts();
  const report = (alerts: object, name = 'shop') => {
    hub.report(name, Object.fromEntries(Object.entries(alerts).map(([id, alert]) => [`alert/${id}`, alert])));
    return site.pass(10_000);
  };
  await report({});
  expect((await site.add({ when: 'site alert', ...rule })).warnings).toEqual([]);
  return { site, hub, report };
}

it('notifies each alert of at least its severity, to those who see the site', async () => {
  const { site, report } = await start({ severity: 'warning' });
  await report({ a: WARM, c: { ...WARM, severity: 'info' }, d: { ...WARM, isSilenced: true } });
  await report({ a: WARM, b: DOOR });
  await report({ b: DOOR });
  expect(site.sent.map(({ state, severity, summary }) => `${state} ${severity} ${summary}`)).toEqual([
    'firing critical At shop: Too warm',
    'firing warning At shop: Door open',
    'resolved critical No longer firing at shop: Too warm',
  ]);
  const sees = Object.assign(() => false, { site: () => true });
  expect((await site.service.view(sees, 'metric')).active).toMatchObject([
    { isSite: true, text: 'At shop: Door open' },
  ]);
  expect(await site.service.view(() => true)).toMatchObject({ rules: [], active: [] });
  expect(await site.service.history({ limit: 9 }, () => true)).toEqual([]);
});

it("waits for an acknowledgement by the hub's clock, and takes a late one for no recovery", async () => {
  const { site, report } = await start({ forMs: 25_000 });
  const acked = { ...WARM, ack: { atMs: 2 } };
  await report({ a: WARM, b: WARM });
  await report({ a: WARM, b: acked });
  expect(site.sent).toEqual([]);
  await report({ a: WARM, b: acked });
  await report({ a: acked, b: acked });
  expect(site.summaries).toEqual(['firing: At shop: Too warm']);
});

it('neither repeats nor resolves through silence, restarts and a reinstallation', async () => {
  const { site, hub, report } = await start();
  hub.report('shop', {}, 'b');
  await site.pass(2_000);
  await report({ a: WARM });
  hub.directory.enter('shop', { id: '1', installation: '1', others: [] });
  await site.kill('gateway-1');
  site.boot('gateway-1');
  hub.restart();
  await site.pass(40_000);
  hub.nodes.noteContact('shop', 'b');
  await site.pass(5_000);
  await report({ a: WARM });
  hub.directory.enter('shop', { id: '2', installation: '2', others: [[0, 1]] });
  await report({});
  expect(site.summaries).toEqual(['firing: At shop: Too warm']);
  await site.settle(site.service.acknowledge('rule', {}, 'ada'));
  await report({});
  await report({ a: WARM });
  expect(site.sent.slice(1)).toMatchObject([
    { isUnwatched: true, summary: expect.stringContaining('unknown whether') },
    { state: 'firing' },
  ]);
});

it("limits and groups one site's flood, which hides no other alert", async () => {
  const { site, report } = await start();
  await report(Array(150).fill(WARM));
  await report({ a: WARM }, 'barn');
  expect(site.summaries).toEqual([
    expect.stringMatching(/At shop: Too warm; and 96 more$/),
    'firing: At barn: Too warm',
  ]);
});

it('has room again after a flood', async () => {
  const { site, report } = await start();
  for (const alerts of [Array(100).fill(WARM), {}, { a: WARM }]) await report(alerts);
  expect(site.summaries.at(-1)).toBe('firing: At shop: Too warm');
});

it('hears rules with default options, and does not echo its own alerts', async () => {
  const { site, hub } = await start();
  await site.add({ name: 'warm', when: 'temperature > 8' });
  await site.add({ name: 'flat', when: 'battery low' });
  for (let round = 0; round < 4; round++) {
    site.send('cold', { temperature: 20, battery: 3 });
    const items = alertItems(site.service, { config: { site: 'home' }, clock: site.clock } as never);
    hub.report('shop', Object.fromEntries(items.map(([key, json]) => [key, JSON.parse(json!)])));
    await site.pass(10_000);
  }
  expect(site.sent.flatMap(({ rule, severity }) => (rule === 'rule' ? severity : [])).sort()).toEqual([
    'critical',
    'warning',
  ]);
});

it('continues the alerts that a restored site reports, and drops the other pending ones', async () => {
  const { site, hub, report } = await start({ forMs: 15_000 });
  hub.directory.enter('shop', { id: '1', installation: '1', others: [] });
  for (const alerts of [{ a: WARM }, { a: WARM }, { a: WARM, b: DOOR, c: DOOR }]) await report(alerts);
  hub.directory.enter('shop', { id: '2', installation: '1', others: [[0, 1]] });
  const again = { a: WARM, b: { ...DOOR, ack: { atMs: 2 } } };
  for (const alerts of [again, again, {}]) await report(alerts);
  expect(site.summaries).toEqual(['firing: At shop: Too warm', 'resolved: No longer firing at shop: Too warm']);
});

it('ends its acknowledgement when the site fires again', async () => {
  const { site, report } = await start();
  await report({ a: { ...WARM, firedAtMs: 1 } });
  await site.settle(site.service.acknowledge('rule', {}, 'ada'));
  for (const firedAtMs of [1, 2, 2]) await report({ a: { ...WARM, firedAtMs } });
  expect(site.summaries).toEqual(Array(2).fill('firing: At shop: Too warm'));
  expect((await site.service.view()).active.map(({ ack }) => ack)).toEqual([undefined]);
});

it('reports an invalid alert, and takes it for no recovery', async () => {
  const { site, report } = await start();
  await report({ a: WARM });
  await report({ a: {}, b: {} });
  expect(site.summaries).toEqual(['firing: At shop: Too warm', 'firing: At shop: An alert that the hub cannot read']);
});

it.each(['heartbeats', 'nothing'])('reports a site that sends %s instead of its state', async (what) => {
  const { site, hub, report } = await start();
  for (let round = 0; round < 12; round++) {
    if (what === 'heartbeats') hub.nodes.noteContact('shop', 'a');
    await site.pass(20_000);
  }
  await report({});
  expect(site.summaries).toEqual([
    'firing: The site shop is not watched: its alerts do not reach the hub',
    'resolved: The site shop is watched again',
  ]);
});

it('leaves a silent site to `site silent` only for the destinations of that rule', async () => {
  const hooks = [await WebhookReceiver.start(), await WebhookReceiver.start()];
  for (const hook of hooks) onTestFinished(() => hook.stop());
  const destinations = hooks.map(({ url }) => ({ channel: 'webhook', url }) as const);
  const { site } = await start({ destinations });
  await site.add({ name: 'silent', when: 'site silent', destinations: destinations.slice(1) });
  await site.pass(50_000);
  await expect.poll(() => hooks[0]!.states).toContain('firing');
  expect(hooks[1]!.states).toEqual([]);
});

it('passes on each event once, at once and with no all-clear, also through a restart', async () => {
  const { site, hub } = await start({ forMs: 60_000 });
  const blank = { site: 'home', device: 'hive', availability: undefined, meta: undefined, metrics: {} };
  site.devices.set('hive', { ...blank, roles: { event: 'event' } });
  await site.add({ name: 'swarm', when: 'event == swarm' });
  await site.add({ name: 'minor', when: 'event == swarm', severity: 'info' });
  const report = () => {
    const items = eventItems(site.service).map(([key, json]) => [key, JSON.parse(json!)]);
    for (const node of ['a', 'b']) hub.report('shop', Object.fromEntries(items), node);
    return site.pass(10_000);
  };
  for (const _ of [1, 2]) {
    site.send('hive', { event: 'swarm' });
    await site.pass(1_000);
    await report();
  }
  await site.kill('gateway-1');
  site.boot('gateway-1');
  await site.pass(10_000);
  await report();
  const passedOn = { state: 'firing', isEvent: true, severity: 'critical', summary: 'At shop: hive: Event was swarm' };
  expect(site.sent.filter(({ rule }) => rule === 'rule')).toMatchObject([passedOn, passedOn]);
});
