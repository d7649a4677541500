import { expect, it } from 'vitest';
import { copyEditor, importEditor } from '../../../../cli/clients/store-edits.ts';
import { siteWith } from './edited-site.ts';

const move = (from: string, to: string, atMs: number, names = [[from, to]]) => ({
  kind: 'rename',
  from,
  to,
  atMs,
  firstMs: 1,
  names,
});
const SWAP = [move('a', 'x', 10), move('b', 'a', 11), move('x', 'b', 12, [['a', 'b']])];
const REUSE = [{ kind: 'delete', devices: ['a'], fromMs: 0, toMs: 11, atMs: 10 }, move('b', 'a', 11)];

async function namesAfter(edit: Awaited<ReturnType<typeof copyEditor>>) {
  const point = { measurement: 'reading', fields: { t: 1 }, timeNs: 2_000_000n };
  const points = ['a', 'b'].map((device) => ({ ...point, tags: { device, site: 'home' } }));
  return (await edit(points, 'autogen')).map(([left]) => left?.tags['device']);
}

it.each([
  ['before two names were swapped', SWAP, 5, ['b', 'a']],
  ['after two names were swapped', SWAP, 20, ['a', 'b']],
  ['before a deleted name was reused', REUSE, 5, [undefined, 'a']],
  ['after a deleted name was reused', REUSE, 20, ['a', 'a']],
])('repairs from a store that was last written %s', async (_, edits, newestMs, expected) => {
  const edit = await copyEditor(await siteWith(edits), false, newestMs);
  expect(await namesAfter(edit)).toEqual(expected);
});

it('applies the edits that are made during a copy', async () => {
  const edits: object[] = [];
  const edit = await copyEditor(await siteWith(edits));
  expect(await namesAfter(edit)).toEqual(['a', 'b']);
  edits.push(...REUSE);
  await expect.poll(() => namesAfter(edit)).toEqual([undefined, 'a']);
});

it("imports a replaced sensor's readings into the history that they belong to", async () => {
  const renamed = Object.entries({ t2: 'freezer', t1: 'freezer-replaced' });
  const edits = [move('t1', 'freezer', 10), { ...move('t2', 'freezer', 20, renamed), kind: 'merge' }];
  const edit = await importEditor(await siteWith(edits, renamed));
  const line = (device: string, ms: number, site = 'home') => `reading,device=${device},site=${site} t=1 ${ms}000000`;
  for (const ms of [5, 15]) expect(await edit(line('t1', ms), true)).toBe(line('freezer', ms));
  const note = (device: string) => line(device, 5).replace('t=1', 'note_text="a\nb"');
  expect(await edit(note('t1'), true)).toBe(note('freezer'));
  expect(await edit(line('t1', 25), true)).toBe(line('freezer-replaced', 25));
  expect(await edit(line('t1', 5, 'barn'), true)).toBe(line('t1', 5, 'barn'));
});

it('omits the rollup that counts a deleted value between its extremes, and no other', async () => {
  const edit = await copyEditor(
    await siteWith([{ kind: 'delete', devices: ['a'], value: 5, fromMs: 0, toMs: 1e9, atMs: 1e9 }]),
  );
  const series = { measurement: 'reading', tags: { device: 'a', site: 'home' } };
  await edit([{ ...series, fields: { t: 5 }, timeNs: 2_000_000n }], 'autogen');
  const hours = [0n, 3_600_000_000_000n].map((timeNs) => ({ ...series, fields: { t_min: 1, t_max: 9 }, timeNs }));
  expect(await edit(hours, '1h')).toEqual([[], [hours[1]]]);
});
