import { expect, it, onTestFinished } from 'vitest';
import { TestHub } from '../hub/directory-fixture.ts';
import { Site } from './site.ts';

/** By the site's clock, it began in 1970. */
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
