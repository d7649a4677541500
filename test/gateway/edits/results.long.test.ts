import { afterAll, beforeAll, expect, it } from 'vitest';
import { connect } from '../../server/served-node.ts';
import { eventually } from '../../support/eventually.ts';
import { TestSite } from '../../support/in-process/index.ts';

let site: TestSite;
let client: Awaited<ReturnType<typeof connect>>;

beforeAll(async () => {
  site = await TestSite.start({ at: '2054-03-05T12:00Z', settings: { gateway: { timeZone: 'UTC' } } });
  client = await connect(site.node, site.node.endpoints);
});
afterAll(async () => {
  await client?.endAsync();
  await site?.destroy();
});

async function rowsOf(device: string, metric: string, more = ''): Promise<Record<string, unknown>[]> {
  const text = await site.node.cli(`data export --device ${device} --metric ${metric} --format ndjson ${more}`.trim());
  return text.split('\n').flatMap((line) => (line ? JSON.parse(line) : []));
}
const valuesOf = async (device: string, metric: string) => (await rowsOf(device, metric)).map(({ value }) => value);

/** Sends a reading, and waits until a series ends with the value that it causes. */
async function send(device: string, values: object, [owner, metric, last]: [string, string, number]): Promise<void> {
  await client.publishAsync(`mesh/v1/home/${device}/state`, JSON.stringify(values), { qos: 1 });
  await eventually(async () => {
    await site.clock.advance(1_000);
    expect((await valuesOf(owner, metric)).at(-1)).toBe(last);
  });
}

it("deletes a value's results, on its device and on others, and no other result", async () => {
  await send('probe', { level: 1, other: 0 }, ['probe', 'level', 1]);
  await site.node.cli('metric add probe twice --formula level*2');
  await site.node.cli('metric add tank shown --formula twice@probe+1');
  for (const level of [2, 61, 3, 61, 62, 4, 5])
    await send('probe', { level, other: level }, ['tank', 'shown', 2 * level + 1]);
  const selection = 'data delete --device probe --metric level --above 60';
  expect(await site.node.cli(`${selection} --dry-run`)).toContain('deleted too: twice of probe, shown of tank');
  await site.node.cli(`${selection} --yes`);
  expect(await valuesOf('probe', 'twice')).toEqual([4, 6, 8, 10]);
  expect((await valuesOf('tank', 'shown')).slice(-4)).toEqual([5, 7, 9, 11]);
  expect(await valuesOf('probe', 'other')).toHaveLength(8);

  const ts = Number((await rowsOf('probe', 'level')).find(({ value }) => value === 4)?.['ts']);
  await site.node.cli(
    `data delete --device probe --from ${new Date(ts).toJSON()} --to ${new Date(ts + 1).toJSON()} --yes`,
  );
  expect((await valuesOf('tank', 'shown')).slice(-3)).toEqual([5, 7, 11]);
});

it("does not count the calibration of a total as a formula's consumption", async () => {
  await send('east', { energy: 100 }, ['east', 'energy', 100]);
  await send('west', { energy: 200 }, ['west', 'energy', 200]);
  await site.node.cli('metric add house energy --formula energy@east+energy@west --max-age 1h');
  await send('east', { energy: 101 }, ['house', 'energy', 301]);
  await send('west', { energy: 201 }, ['house', 'energy', 302]);
  const consumption = async () => Number((await rowsOf('house', 'energy', '--every 1d'))[0]?.['consumption']);
  const before = await consumption();
  await site.node.cli('metric set east energy --offset 5');
  // The other input reports first, and its result already has the offset.
  await send('west', { energy: 201 }, ['house', 'energy', 307]);
  await send('east', { energy: 102 }, ['house', 'energy', 308]);
  await send('west', { energy: 202 }, ['house', 'energy', 309]);
  expect(await consumption()).toBe(before + 2);
});
