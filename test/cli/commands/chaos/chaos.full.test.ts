import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import type { Check } from '../../../../cli/commands/chaos/checks.ts';
import { tempFolder } from '../../../store/servers.ts';
import { freePortBase } from '../../../support/free-port.ts';
import { lattice } from '../../../support/mesh.ts';

test('a drill injects every kind of fault, counts the readings, and leaves only its logs', async () => {
  const { path, remove } = tempFolder();
  onTestFinished(remove);
  const { code, stdout, stderr } = await lattice(
    ...'chaos --json --seed 1 --faults 5 --clock-every 2 --damage-every 3 --freeze-every 4 --wipe-every 5'.split(' '),
    ...['--temp-dir', path, '--logs', join(path, 'logs'), '--port-base', String(await freePortBase())],
  );
  expect(code, stderr).toBe(0);
  const { faults, checks } = JSON.parse(stdout);
  expect(faults).toMatchObject(['kill', 'clock', 'damage', 'freeze', 'wipe'].map((kind) => ({ kind })));
  expect(checks).toContainEqual(expect.objectContaining({ name: 'plain: acknowledged and not stored', value: 0 }));
  expect(checks).toContainEqual(expect.objectContaining({ name: 'status: gaps', value: 1 }));
  expect(stderr).toMatch(/flipped bit \d of byte/);
  expect(stderr).toMatch(/gateway-\d is the leader in term \d/);
  expect(readdirSync(path)).toEqual(['logs']);
  expect(readdirSync(join(path, 'logs'))).toContain('store.log');
});

test('with --ack replicated, a wiped broker loses nothing and leaves no gap', async () => {
  const { path, remove } = tempFolder();
  onTestFinished(remove);
  const { code, stdout, stderr } = await lattice(
    ...'chaos --json --ack replicated --seed 2 --faults 1 --wipe-every 1'.split(' '),
    ...['--temp-dir', path, '--port-base', String(await freePortBase())],
  );
  expect(code, stderr).toBe(0);
  const found = Object.fromEntries(JSON.parse(stdout).checks.map(({ name, value }: Check) => [name, value]));
  expect(found).toMatchObject({
    "plain: lost with a broker's folder": 0,
    'status: gaps': 0,
    'status: journals recovered from a copy': 1,
  });
});
