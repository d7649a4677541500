import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { entryOf } from '../../bin/launcher/entry.js';
import { childrenCpuMs, cpuMs } from './broker/proc.ts';
import { median, rounded } from './figures.ts';
import { reportOnce } from './fleet/measure.ts';
import type { Site } from './fleet/site.ts';
import { FLAG, readOptions, refuse, runIn, TEXT } from './program.ts';
import { figureOf, type OwnFigure, tellFigures } from './tell.ts';

const HELP = `npm run bench -- device-view [OPTIONS]

Measures the CPU time of \`device list\` and \`device show\` on a \`lattice serve\` with 500 and with 50,000 devices, each of which has a
login and has reported three metrics. A figure is the median of several runs, for the command and the node together, and for the command
alone. Run npm run build first, in the reference too. It takes about 5 minutes with a reference.
Exit code 1 when a goal is missed, 2 when it cannot run.

  --reference DIR   another checkout to compare with; the goal is two thirds of its CPU time
  --quick           only 500 devices
  --json            ends in one line of figures
  --help            this text`;

const SHARE_MAX = 2 / 3;
const COMMANDS = ['device list', 'device list --json', 'device show d7'];
/** A lone gateway saves a device's values within a millisecond for each device, which must not count as a command's work. */
const SIZES = [
  { devices: 500, runs: 5, settleMs: 2_000 },
  { devices: 50_000, runs: 3, settleMs: 62_000 },
];
/** The node's work for a command, such as closing its connections, has ended by then. */
const AFTER_MS = 200;
/** Two sites that start at once could choose the same ports. */
const STAGGER_MS = 15_000;
/** Showing a device is quick at any size, and so varies the most. */
const SHOW_RUNS = 15;

const options = readOptions(HELP, { quick: FLAG, reference: TEXT });
const roots = [resolve(import.meta.dirname, '../..'), ...(options.reference ? [resolve(options.reference)] : [])];
for (const root of roots)
  if (!existsSync(join(root, 'lattice.ts')) || entryOf(root).endsWith('.ts')) refuse(`Run npm run build in ${root}.`);

await runIn(tmpdir(), 'bench-device-view', async (folder) => {
  const figures: OwnFigure[] = [];
  await using cleanup = new AsyncDisposableStack();
  // The large sites start first, and settle while the small ones are measured.
  const fleets = await Array.fromAsync(SIZES.slice(0, options.quick ? 1 : undefined).reverse(), async (size) => {
    const sites = await Promise.all(
      roots.map((root, at) => sleep(at * STAGGER_MS).then(() => fleetAt(root, folder, size.devices, cleanup))),
    );
    return { ...size, sites, settled: sleep(size.settleMs) };
  });
  for (const { devices, runs, sites, settled } of fleets.reverse()) {
    await settled;
    for (const command of COMMANDS) {
      const costs = sites.map((): Cost[] => []);
      // The first round loads code, in the nodes too. The checkouts take turns, so that a busy machine slows both alike.
      for (let round = 0; round <= (command.includes('show') ? SHOW_RUNS : runs); round++)
        for (const [at, site] of sites.entries())
          costs[at]?.push(await costOf(roots[at] as string, site, command, devices));
      for (const part of ['together', 'alone'] as const) {
        const [own = 0, reference] = costs.map((all) => median(all.slice(1).map((cost) => cost[part])));
        const name = `${command}, ${devices.toLocaleString('en')} devices, ${part === 'alone' ? 'command alone' : 'with the node'}`;
        const share = reference === undefined ? '' : `${rounded(own / reference, 2)} of ${reference}`;
        const isGoal = reference !== undefined && part === 'together';
        const goal = isGoal ? `${share}; at most ${rounded(SHARE_MAX, 2)}` : share;
        figures.push(figureOf(name, own, 'CPU-ms', goal, !isGoal || own <= SHARE_MAX * reference));
      }
    }
  }
  tellFigures('device-view', figures, options.json);
});

/** Each checkout sets up its own site, in a process of its own, since a node refuses the administration of another version. */
async function fleetAt(root: string, folder: string, devices: number, cleanup: AsyncDisposableStack): Promise<Site> {
  const script = `
    const [module, folder, devices] = process.argv.slice(1);
    const { site } = await (await import(module)).siteWithLogins(folder, { devices: Number(devices) });
    console.log(JSON.stringify(site));
    process.stdin.resume().on('end', () => site.stop().finally(() => process.exit()));`;
  const args = [join(root, 'test/bench/fleet/logins.ts'), mkdtempSync(join(folder, 'site-')), String(devices)];
  const child = spawn(process.execPath, ['--input-type=module', '--eval', script, ...args], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  const exited = once(child, 'exit');
  cleanup.defer(async () => void (await Promise.all([exited, child.stdin.end()])));
  for await (const line of createInterface(child.stdout)) {
    const site: Site = JSON.parse(line);
    await reportOnce(site, devices);
    return site;
  }
  throw new Error(`The site of ${root} did not start.`);
}

type Cost = Record<'together' | 'alone', number>;

async function costOf(root: string, { pids, dataDir }: Site, command: string, devices: number): Promise<Cost> {
  const [nodeMs, clientMs] = [cpuMs(pids[0] as number), childrenCpuMs()];
  const args = [join(root, 'bin/lattice.js'), ...command.split(' '), '--data', dataDir];
  const { stdout } = await promisify(execFile)(process.execPath, args, { maxBuffer: 2 ** 28 });
  const alone = childrenCpuMs() - clientMs;
  if (!stdout.includes(command.includes('show') ? 'humidity' : `d${devices - 1}`))
    throw new Error(`${command} printed: ${stdout.slice(0, 200)}`);
  await sleep(AFTER_MS);
  return { alone, together: alone + cpuMs(pids[0] as number) - nodeMs };
}
