import { afterAll, beforeAll, expect, it } from 'vitest';
import { fullStatus } from '../../cli/offline/status/status.ts';
import { chunkFiles, spoilFirstChunk } from '../store/damage-support.ts';
import { expectBalanced, publishReadings, READINGS, select, storeFolder } from '../store/served-readings.ts';
import { eventually } from '../support/eventually.ts';
import { TestSite } from '../support/in-process/index.ts';
import { lattice, type TestMesh } from '../support/mesh.ts';

let site: TestSite;
let nodes: TestMesh[];
const node = (at: number): TestMesh => nodes[at] as TestMesh;
const check = (): ReturnType<typeof lattice> => lattice('store', 'check', '--data', node(0).dataDir);

beforeAll(async () => {
  site = await TestSite.start({ nodes: 3 });
  ({ nodes } = site);
  await expectBalanced(node(0));
  await publishReadings(node(0));
  for (const each of nodes) await eventually(async () => expect((await select(each, '', true)).rows).toBe(READINGS));
  expect((await check()).code).toBe(0);
});
afterAll(() => site?.destroy());

it('reports the damage of one node on another, and heals it without an operator once a copy is online', async () => {
  await Promise.all(nodes.map((each) => each.interrupt()));
  const lost = spoilFirstChunk(chunkFiles(storeFolder(node(2)))[0] as string);
  await node(2).up();
  expect(await select(node(2))).toEqual({ rows: READINGS - lost, warnings: [expect.stringContaining('is damaged')] });
  expect((await fullStatus(node(0).dataDir)).storeProblems).toEqual([expect.stringMatching(/^store-3 has lost data/)]);
  await Promise.all([node(0).up(), node(1).up()]);
  for (const each of nodes) {
    const { rows, warnings } = await select(each);
    expect(rows === READINGS || warnings.length > 0).toBe(true);
  }
  await eventually(
    async () => expect(await select(node(2), '', true)).toEqual({ rows: READINGS, warnings: [] }),
    90_000,
    1_000,
  );
  expect((await check()).code).toBe(0);
  await expectBalanced(node(0));
});
