import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { Machine } from '../../integration/machine.ts';
import { eventually } from '../../support/eventually.ts';
import { canCreateNamespaces } from '../../support/namespaces.ts';

it.runIf(canCreateNamespaces())('raises the alert of a late reading after SIGKILL (needs root)', async () => {
  const machine = new Machine(1);
  onTestFinished(() => machine.destroy());
  const send = (device: string, temperature: number, ageMs: number) =>
    machine.shell(
      `lattice pub mesh/v1/home/${device}/state '${JSON.stringify({ temperature, ts: Date.now() - ageMs })}'`,
    );
  const firing = async () =>
    JSON.parse(await machine.shell('lattice alert list --json')).active.map(({ device }) => device);
  await machine.serve();
  await machine.shell(`lattice alert add warm --when 'temperature > 8'`);
  // A lone gateway saves a device's first value at once, but a changed number only every 30 s.
  await send('cellar', 4, 900_000);
  await send('attic', 12, 0);
  await eventually(async () => expect(await firing()).toEqual(['attic']));
  await send('cellar', 12, 800_000);
  const file = join(machine.home, '.lattice/gateway-1/alerts.json');
  await eventually(async () => expect(await readFile(file, 'utf8')).toContain('"waiting":[["cellar"'));
  // The live state is saved within a second of the file.
  await sleep(3_000);
  await machine.node.stop('SIGKILL');
  await machine.serve();
  await eventually(async () => expect(await firing()).toContain('cellar'), 120_000);
});
