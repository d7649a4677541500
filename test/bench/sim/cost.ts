import { join } from 'node:path';
import { delay, systemClock } from '../../../core/base/time/index.ts';
import { ROOT, run } from '../../support/mesh.ts';
import { childrenCpuMs, cpuMs } from '../broker/proc.ts';
import { startLattice } from '../ingest/lattice.ts';

export type Site = Awaited<ReturnType<typeof startLattice>>;

/** CPU time in ms. */
export interface Cost {
  commandMs: number;
  nodeMs: number;
}

/** The node counts as idle below a tenth of a core. */
const IDLE = { windowMs: 1_000, cpuMsMax: 100, windowsMax: 300 };

/** Gives `use` a new `lattice serve`. Its jobs are off, since they would fall into the measurement only sometimes. */
export async function onNewSite<T>(folder: string, use: (site: Site) => Promise<T>): Promise<T> {
  const settings = { gateway: { jobs: { rollups: 'off', retention: 'off' } } };
  const site = await startLattice('serve', { folder, settings });
  return use(site).finally(() => site.stop());
}

/** Runs a `lattice` command, which must succeed. The node's time includes the work that the command left queued. */
export async function costOf(site: Site, ...args: string[]): Promise<Cost> {
  const pid = site.pids[0] as number;
  const [nodeMs, commandMs] = [await whenIdle(pid), childrenCpuMs()];
  const command = [join(ROOT, 'bin/lattice.js'), ...args, '--data', site.dataDir];
  const { code, stdout, stderr } = await run(process.execPath, command);
  if (code !== 0) throw new Error(`lattice ${args.join(' ')} exited with ${code}: ${stderr.slice(-1_000)}${stdout}`);
  return { commandMs: childrenCpuMs() - commandMs, nodeMs: (await whenIdle(pid)) - nodeMs };
}

/** Resolves with the process's CPU time. */
async function whenIdle(pid: number): Promise<number> {
  for (let window = 0; window < IDLE.windowsMax; window++) {
    const beforeMs = cpuMs(pid);
    await delay(systemClock, IDLE.windowMs);
    if (cpuMs(pid) - beforeMs <= IDLE.cpuMsMax) return beforeMs;
  }
  throw new Error('The node did not become idle.');
}
