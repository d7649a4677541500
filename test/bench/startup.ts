import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { freePortBase } from '../support/free-port.ts';
import { runAsUser } from '../support/installed-package.ts';
import { median, rounded } from './figures.ts';
import { endWithParent } from './processes.ts';
import { FLAG, readOptions, runIn, TEXT } from './program.ts';
import { figureOf, tellFigures } from './tell.ts';

const ROOT = join(import.meta.dirname, '../..');
const VERSION_GOAL_MS = 150;
const READY_GOAL_S = 6;

const HELP = `npm run bench -- startup [OPTIONS]

Measures the wall time of \`lattice --version\` and \`lattice --help\` (median of 15), and of \`lattice up\` until the demo is ready
(median of 3), started with the Node.js that runs npm. Exit code 1 when a goal is missed, 2 when it cannot run.

  --quick             a third of the runs
  --executable FILE   an installed lattice (default: this checkout, which is built first)
  --json              ends in one line of figures
  --help              this text

Example:
  $ npm run bench -- startup --executable "$(command -v lattice)"`;

const options = readOptions(HELP, { quick: FLAG, executable: TEXT });
const executable = resolve(options.executable ?? join(ROOT, 'bin/lattice.js'));
const rounds = options.quick ? 1 : 3;

await runIn(tmpdir(), 'bench-startup', async (folder) => {
  if (options.executable === undefined) await runAsUser(ROOT, 'npm', 'run', 'build');
  const nodeMs = await commandMs('node', '--eval=0');
  const versionMs = await commandMs(executable, '--version');
  const helpMs = await commandMs(executable, '--help');
  const [first, again]: [number[], number[]] = [[], []];
  const portBase = await freePortBase();
  for (let round = 0; round < rounds; round++) {
    for (const times of [first, again]) times.push(await readySeconds(join(folder, String(round)), portBase));
  }
  const ready = (name: string, times: number[]) =>
    figureOf(name, rounded(median(times), 1), 's', `at most ${READY_GOAL_S}`, median(times) <= READY_GOAL_S);
  const figures = [
    figureOf('Node.js alone', nodeMs, 'ms'),
    figureOf('lattice --version', versionMs, 'ms', `at most ${VERSION_GOAL_MS}`, versionMs <= VERSION_GOAL_MS),
    figureOf('lattice --help', helpMs, 'ms'),
    ready('demo ready, new data folder', first),
    ready('demo ready, restart', again),
  ];
  tellFigures('startup', figures, options.json);
});

async function commandMs(program: string, argument: string): Promise<number> {
  const times: number[] = [];
  for (let run = 0; run < 5 * rounds; run++) {
    const startedMs = performance.now();
    await runAsUser(ROOT, program, argument);
    times.push(performance.now() - startedMs);
  }
  return Math.round(median(times));
}

async function readySeconds(dataDir: string, portBase: number): Promise<number> {
  const startedMs = performance.now();
  const args = ['up', '--json', '--data', dataDir, '--port-base', String(portBase)];
  const child = spawn(executable, args, { stdio: ['ignore', 'pipe', 'inherit'] });
  const forget = endWithParent(child.pid as number);
  const exited = once(child, 'exit').finally(forget);
  const isReady = await Promise.race([once(child.stdout, 'data').then(() => true), exited.then(() => false)]);
  if (!isReady) throw new Error('lattice up exited before it was ready');
  const seconds = (performance.now() - startedMs) / 1_000;
  child.kill('SIGINT');
  await exited;
  return seconds;
}
