import { globSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { startSite } from '../../../support/in-process/index.ts';

const MIB = 1024 * 1024;

it("releases only the missing part of every node's reserve [full]", async () => {
  const { node, nodes } = await startSite({ nodes: 2 });
  const files = nodes
    .flatMap(({ dataDir }) => globSync(join(dataDir, 'store*/chunks')))
    .map((chunks) => join(chunks, '../space.reserve'));
  for (const file of files) writeFileSync(file, Buffer.alloc(4 * MIB));
  for (const { disk } of nodes) disk.fill(MIB);
  await node.cli('site set --retention 30d --dry-run');
  expect(files.map((file) => statSync(file).size)).toEqual([3 * MIB, 3 * MIB]);
});

it('refuses to copy history on a low disk', async () => {
  const { node } = await startSite();
  node.disk.fill(100 * MIB);
  for (const verb of ['rename', 'merge'])
    await expect(node.cli(`device ${verb} a b`)).rejects.toThrow(/too little space/);
});
