import { writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fleetCsv } from '../support/fleet-file.ts';
import { TestMesh } from '../support/mesh.ts';
import { untilIdle } from './aged/sites.ts';
import { childrenCpuMs, cpuMs } from './broker/proc.ts';
import { rounded } from './figures.ts';
import { FLAG, readOptions, runIn } from './program.ts';
import { figureOf, tellFigures } from './tell.ts';

const SHOP_DEVICES = 40;
const FACTOR_MAX = 12;
const HELP = `npm run bench -- device-import [OPTIONS]

Imports 5,000 and 50,000 devices, with logins, labels and attributes, each into a new \`lattice serve\`. A location has 40 devices.
Counts the CPU time of the command, and of the node until it is idle again.
Exit code 1 when a goal is missed, 2 when it cannot run.

  --quick   1,000 and 10,000 devices
  --json    ends in one line of figures
  --help    this text`;

const options = readOptions(HELP, { quick: FLAG });
const count = options.quick ? 1_000 : 5_000;

await runIn(tmpdir(), 'bench-device-import', async (folder) => {
  const [small, large] = [await measure(folder, count), await measure(folder, 10 * count)];
  const factor = large.cpuS / small.cpuS;
  const ratio = figureOf(
    'CPU of ten times the devices',
    rounded(factor, 1),
    'times',
    `at most ${FACTOR_MAX}`,
    factor <= FACTOR_MAX,
  );
  tellFigures('device-import', [...small.figures, ...large.figures, ratio], options.json);
});

async function measure(folder: string, devices: number) {
  await using cleanup = new AsyncDisposableStack();
  const mesh = cleanup.adopt(await TestMesh.prepare(folder), (started) => started.destroy());
  mesh.command = 'serve';
  await mesh.up();
  const file = join(folder, 'devices.csv');
  writeFileSync(file, fleetCsv(devices, SHOP_DEVICES));
  await untilIdle(mesh);
  const [nodeMs, commandMs, beganMs] = [cpuMs(mesh.pid), childrenCpuMs(), performance.now()];
  const { added } = await mesh.json('device import', file, '--logins', join(folder, 'logins.csv'));
  if (added !== devices) throw new Error(`${added} of ${devices} devices were added.`);
  const wallS = (performance.now() - beganMs) / 1_000;
  await untilIdle(mesh);
  const [nodeS, commandS] = [(cpuMs(mesh.pid) - nodeMs) / 1_000, (childrenCpuMs() - commandMs) / 1_000];
  const figures = Object.entries({ 'CPU of the node': nodeS, 'CPU of the command': commandS, time: wallS }).map(
    ([name, value]) => figureOf(`${devices} devices, ${name}`, rounded(value, 1), 's'),
  );
  return { cpuS: nodeS + commandS, figures };
}
