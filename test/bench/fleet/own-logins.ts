import { mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { OwnFigure } from '../tell.ts';
import { restartGoals, wakeGoals } from './goals.ts';
import { peerWithLogins, siteWithLogins, type Target, type TargetOptions } from './logins.ts';
import { measureRestart } from './restart.ts';
import { measureWakes, slowSyncEnv, type WakeRun } from './wake.ts';

const WAKE = { devices: 300, wakesPerS: 100, measureS: 30 };
const WAKES: Record<string, WakeRun> = {
  wake: WAKE,
  'wake-tls': { ...WAKE, isTls: true },
  'wake-3': { ...WAKE, nodes: 3 },
  'wake-slow-disk': { ...WAKE, wakesPerS: 5, syncDelayMs: 30 },
};
const RESTART_DEVICES = { full: 10_000, quick: 1_000 };

/** The loads in which each device has its own login. They run on `serve` and `lean` only. */
export const OWN_LOGIN_LOADS = [...Object.keys(WAKES), 'restart'];

export interface OwnLoginOptions {
  parent: string;
  systems: readonly string[];
  /** The fraction of the full length for which to measure. Below 1, the restart has a smaller fleet. */
  share: number;
  say: (line: string) => void;
}

/** Runs one of OWN_LOGIN_LOADS. Resolves with the results by system, and the figures. */
export async function runOwnLogins(
  load: string,
  { parent, systems, share, say }: OwnLoginOptions,
): Promise<{ results: object; figures: OwnFigure[] }> {
  const onEach = async <Result>(
    options: TargetOptions,
    measure: (target: Target, folder: string) => Promise<Result>,
  ): Promise<Record<string, Result>> => {
    const results: Record<string, Result> = {};
    for (const system of systems) {
      if (system !== 'serve' && (system !== 'lean' || options.nodes !== undefined)) continue;
      const folder = mkdtempSync(join(parent, `${system}-`));
      const target = await (system === 'serve' ? siteWithLogins : peerWithLogins)(folder, options);
      try {
        results[system] = await measure(target, folder);
      } finally {
        await target.side.stop();
        rmSync(folder, { recursive: true, force: true });
      }
      say(`${load} ${system} ${JSON.stringify(results[system])}`);
    }
    return results;
  };
  const run = WAKES[load];
  if (run === undefined) {
    const results = await onEach(
      { devices: RESTART_DEVICES[share < 1 ? 'quick' : 'full'], isTls: true },
      measureRestart,
    );
    return { results, figures: restartGoals(results) };
  }
  const env = run.syncDelayMs === undefined ? undefined : slowSyncEnv(parent, run.syncDelayMs);
  const scaled = { ...run, env, measureS: share * run.measureS };
  const results = await onEach(scaled, (target, folder) => measureWakes(target, scaled, folder));
  return { results, figures: wakeGoals(load, run, results) };
}
