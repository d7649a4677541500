import { readdirSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { tempFolder } from '../../../../store/servers.ts';
import { freePortBase } from '../../../../support/free-port.ts';
import { lattice } from '../../../../support/mesh.ts';

test('a site matches the model through a join and edits under a wrong clock', async () => {
  const { path, remove } = tempFolder();
  onTestFinished(remove);
  const { code, stdout, stderr } = await lattice(
    ...'chaos --model --json --seed 2 --nodes 2 --only clock --faults 1'.split(' '),
    ...['--temp-dir', path, '--port-base', String(await freePortBase())],
  );
  expect(code, stderr).toBe(0);
  const trace = expect.arrayContaining(['join a node', expect.stringMatching(/^data\.delete/), 'correct the clocks']);
  expect(JSON.parse(stdout)).toMatchObject({ ok: true, seed: '2', trace });
  expect(readdirSync(path)).toEqual([]);
});
