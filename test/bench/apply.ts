import { writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { stringify } from 'yaml';
import { latticeProcess, TestMesh } from '../support/mesh.ts';
import { childrenCpuMs, cpuMs } from './broker/proc.ts';
import { rounded } from './figures.ts';
import { FLAG, readOptions, refuse, runIn } from './program.ts';
import { figureOf, tellFigures } from './tell.ts';

const HELP = `npm run bench -- apply [OPTIONS]

Applies a site file with 100 alert rules to an empty \`lattice serve\`, and one with 1,000 to another, and then applies each again.
It measures the CPU time of the command and of the server. Exit code 1 when a goal is missed, 2 when it cannot run.

  --quick   20 and 200 rules
  --json    ends in one line of figures
  --help    this text`;

const options = readOptions(HELP, { quick: FLAG });
const [SMALL, LARGE] = options.quick ? [20, 200] : [100, 1_000];
const RATIO_MAX = 12;

await runIn(tmpdir(), 'bench-apply', async (folder) => {
  const [small, large] = [await measure(folder, SMALL), await measure(folder, LARGE)];
  const figures = Object.entries(small).flatMap(([name, ms]) => {
    const ratio = (large[name] as number) / ms;
    return [
      figureOf(`${name}, ${SMALL} rules`, ms, 'CPU-ms'),
      figureOf(`${name}, ${LARGE} rules`, large[name] as number, 'CPU-ms'),
      figureOf(`${name}, ratio`, rounded(ratio, 1), 'x', `at most ${RATIO_MAX}`, ratio <= RATIO_MAX),
    ];
  });
  tellFigures('apply', figures, options.json);
});

async function measure(folder: string, count: number): Promise<Record<string, number>> {
  await using cleanup = new AsyncDisposableStack();
  const mesh = cleanup.adopt(await TestMesh.prepare(folder), (started) => started.destroy());
  mesh.command = 'serve';
  await mesh.up();
  const rules = Array.from({ length: count }, (_, at) => ({
    name: `rule-${at}`,
    when: [`temperature > ${at % 50}`, `humidity < ${at % 90} and temperature > 5`, 'silent'][at % 3],
    devices: [at % 2 ? `room-${at}` : `hall-${at}-*`],
    contacts: ['ops'],
  }));
  const contacts = [{ name: 'ops', destination: { channel: 'webhook', url: 'http://127.0.0.1:9/' } }];
  const file = join(folder, `${count}.yaml`);
  writeFileSync(file, stringify({ contacts, rules }));
  const run = async (expected: number) => {
    const [server, command] = [cpuMs(mesh.pid), childrenCpuMs()];
    const { code, stdout, stderr } = await latticeProcess('apply', file, '--json', '--data', mesh.dataDir);
    if (code !== 0 || JSON.parse(stdout).written !== expected) refuse(`The file was not applied: ${stderr}`);
    return { server: cpuMs(mesh.pid) - server, both: cpuMs(mesh.pid) - server + childrenCpuMs() - command };
  };
  const [first, again] = [await run(count + 1), await run(0)];
  return { apply: first.both, 'apply, the server alone': first.server, 'apply again': again.both };
}
