import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { eventually } from '../support/eventually.ts';
import { TestNode } from '../support/in-process/index.ts';

const FORMS = [
  ['NFC', 'NFD'],
  ['NFD', 'NFC'],
];

let node: TestNode;
beforeAll(async () => {
  node = await TestNode.start();
});
afterAll(() => node?.destroy());

it.each(FORMS)('finds a metric stored in %s by its name in %s', async (device, form) => {
  const [stored, typed] = ['kälte'.normalize(device), 'kälte'.normalize(form)];
  const publish = (value: number, mode: string) =>
    node.cli(`pub mesh/v1/home/${device}/state`, JSON.stringify({ [stored]: value, mode: mode.normalize(device) }));
  await publish(2.5, 'gut');
  const month = await eventually(async () => {
    const rows = await node.cli(`data export --device ${device} --metric ${typed}`);
    expect(rows).toContain(`${stored},2.5`);
    return /^\d{4}-\d\d/m.exec(rows)![0];
  });
  // Retry `data report`, since it needs the site's settings, which load shortly after the node starts.
  const report = `data report --device ${device} --metric ${typed} --month ${month} --json`;
  expect(await eventually(() => node.cli(report))).toContain('2.5');
  expect(await node.json(`metric set ${device} ${typed} --label Cold`)).toMatchObject({ metric: stored });
  expect(await node.json(`metric add ${device} twice --formula`, `\`${typed}\` * 2`)).toMatchObject({ value: 5 });

  for (const [at, when] of [`${typed} > 8`, `mode == ${'störung'.normalize(form)}`].entries())
    await node.cli(`alert add ${device}-${at} --device ${device} --when`, when);
  await publish(9, 'störung');
  const firing = [0, 1].map((at) => expect.objectContaining({ rule: `${device}-${at}`, state: 'firing' }));
  await eventually(async () => expect((await node.json('alert list')).active).toEqual(expect.arrayContaining(firing)));
});

/** Publishes a reading, and waits until it is stored. */
async function store(device: string, values: Record<string, unknown>): Promise<void> {
  await node.cli(`pub mesh/v1/home/${device}/state`, JSON.stringify(values));
  await eventually(async () => expect(await exported(device)).toContain(Object.keys(values)[0]));
}

const exported = (device: string): Promise<string> => node.cli(`data export --device ${device}`);

it.each(FORMS)('queries a metric stored in %s by its name in %s', async (sent, form) => {
  const [stored, typed] = [`höhe_${sent}`.normalize(sent), `höhe_${sent}`.normalize(form)];
  await store(`level-${sent}`, { [stored]: 4 });
  for (const question of [`last(${typed})`, `max(${typed})`, `max(*) where metric = ${typed}`])
    await eventually(async () => expect((await node.json('query', question)).rows).toMatchObject([{ value: 4 }]));
});

it.each(FORMS)('gives a role and a price to a counter stored in %s by its name in %s', async (sent, form) => {
  const [device, stored, typed] = [`meter-${sent}`, 'zähler'.normalize(sent), 'zähler'.normalize(form)];
  await store(device, { [stored]: 4, [`${stored}2`]: 1 });
  for (const metric of [stored, `${stored}2`]) await node.cli(`metric set ${device} ${metric} --unit kWh --kind total`);
  const id = `${device}:${typed}`;
  await node.cli(`meter set ${id} consumer`);
  expect((await node.json(`meter set ${id}2 consumer --parent ${id}`)).meters).toMatchObject([
    { metric: stored },
    { metric: `${stored}2`, parent: { metric: stored } },
  ]);
  await node.cli(`meter remove ${id}2`);
  expect((await node.json(`meter remove ${id}`)).meters).toEqual([]);

  const price = await node.json(`price set ${id} 0.3 --currency EUR --from 2026-01-01 --spot ${id}2,15m`);
  expect(price.prices).toMatchObject([{ metric: stored, spot: { metric: `${stored}2` } }]);
  expect((await node.json(`price remove ${id} --from 2026-01-01`)).prices).toEqual([]);
});

it('sets the kind of an imported metric by its name in the other form', async () => {
  const file = join(node.dataDir, 'old.csv');
  await writeFile(file, `time,z\u00e4hler\n${new Date().toISOString()},5\n`);
  await node.cli(`store import ${file} --device old`);
  expect(await node.json('metric set old za\u0308hler --kind total')).toMatchObject({ metric: 'z\u00e4hler' });
});

it('clears the states of a metric by its name in the other form', async () => {
  await store('hatch', { 'tu\u0308r': true });
  await node.cli('metric set hatch tu\u0308r --states auf/zu');
  expect((await node.json('metric clear hatch t\u00fcr')).settings).toEqual({});
});

it.each(FORMS)('deletes a metric stored in %s by its name in %s, unless the device has both', async (sent, form) => {
  const [stored, typed] = ['wärme'.normalize(sent), 'wärme'.normalize(form)];
  const [one, both] = [`one-${sent}`, `both-${sent}`];
  await store(one, { [stored]: 1, rest: 3 });
  await store(both, { [stored]: 1, [typed]: 2 });
  const matches = async (selection: string) => (await node.json(`data delete --device ${selection} --yes`)).matches;

  expect(await matches(`${both} --metric ${typed} --value 1`)).toEqual([]);
  expect(await matches(`${both} --metric ${typed}`)).toMatchObject([{ metric: typed }]);
  expect(await matches(`${one} --metric ${typed}`)).toMatchObject([{ metric: stored }]);
  await eventually(async () => {
    expect(await exported(one)).not.toContain(stored);
    expect(await exported(both)).not.toContain(typed);
  });
  expect(await exported(both)).toContain(`${stored},1`);
  // The audit log must spell the metric's name as the store does, since monthly reports look up deletions there by that name.
  const audited = (await node.cli('audit list')).split('\n').find((line) => line.includes(one));
  expect(audited).toContain(stored);
});

it("replaces an automation's input with a value that is assumed in the other form", async () => {
  await node.cli('automation add vent --device attic --on-enter', 'publish vent/set on', '--when', 'schw\u00fcle > 8');
  const inputs = async (more = '') => (await node.json(`automation test vent${more}`)).inputs;
  await eventually(async () => {
    await store('attic', { 'schw\u00fcle': 9 });
    expect(await inputs()).toHaveLength(1);
  });
  expect(await inputs(' --value schwu\u0308le=2')).toEqual([expect.stringMatching(/\b2\b/)]);
});
