import type { Outcome, Plan, Progress, Standing } from './types.ts';

/*
 * How a roll-out goes on. Wave after wave is told; the next one only when every device of this one is updated, has failed or was offline
 * when it was told, and at least one is updated. With more failures than are allowed, among all that were told so far, it is halted.
 */

export const FIRST_PROGRESS: Progress = {
  phase: 'telling',
  wave: 0,
  attempt: 1,
  toldAtMs: 0,
  away: [],
  silent: [],
};

/** Places in the plan of the devices of a wave: from the first on, up to and without the last. */
export function waveOf({ waves }: Pick<Plan, 'waves'>, wave: number): { from: number; to: number } {
  return { from: wave === 0 ? 0 : (waves[wave - 1] as number), to: waves[wave] as number };
}

/** All devices of the wave have been told. `away`: places of those that are offline. */
export function waveTold(progress: Progress, away: readonly number[], nowMs: number): Progress {
  const all = [...new Set([...progress.away, ...away])].sort((one, other) => one - other);
  return { ...progress, phase: 'watching', toldAtMs: Math.round(nowMs), away: all };
}

/** How all devices do that were told, in their order. */
export function standings(
  plan: Plan,
  progress: Progress,
  outcomeOf: (place: number) => Outcome,
  nowMs: number,
): Standing[] {
  const { phase, wave, toldAtMs } = progress;
  const { from, to } = waveOf(plan, wave);
  const [away, silent] = [new Set(progress.away), new Set(progress.silent)];
  const isLate = phase === 'watching' && nowMs - toldAtMs >= plan.patienceMs;
  return Array.from({ length: phase === 'telling' ? from : to }, (_, place): Standing => {
    const outcome = outcomeOf(place);
    if (outcome.is === 'failed') return { ...outcome, isSilent: false };
    if (outcome.is === 'updated') return { is: 'updated' };
    // A device that went silent may well be offline when it is told again, and is failing all the same.
    if (away.has(place) && !silent.has(place)) return { is: 'away' };
    if (!isLate && !silent.has(place)) return { is: 'waiting' };
    const reason = `The device did not report within ${Math.round(plan.patienceMs / 1_000)} s.`;
    return { is: 'failed', reason, isSilent: true };
  });
}

/** What follows from how the devices do; the same progress when it is to be waited for. */
export function watched(
  plan: Plan,
  progress: Progress,
  outcomeOf: (place: number) => Outcome,
  nowMs: number,
): Progress {
  if (progress.phase !== 'watching') return progress;
  const all = standings(plan, progress, outcomeOf, nowMs);
  const failures = all.flatMap((standing, place) => (standing.is === 'failed' ? [{ ...standing, place }] : []));
  const [first] = failures;
  if (first !== undefined && failures.length > Math.floor(plan.failingMax * all.length)) {
    const share = `${failures.length} of ${all.length} ${all.length === 1 ? 'device' : 'devices'} failed`;
    return { ...progress, phase: 'halting', reason: `${share}. ${plan.devices[first.place]}: ${first.reason}` };
  }
  if (all.some(({ is }) => is === 'waiting')) return progress;
  if (!all.some(({ is }) => is === 'updated')) {
    // Nobody has tried it yet, so nothing speaks for telling more.
    if (nowMs - progress.toldAtMs < plan.patienceMs) return progress;
    return { ...progress, phase: 'halting', reason: 'All targeted devices were offline.' };
  }
  if (progress.wave === plan.waves.length - 1) return { ...progress, phase: 'done' };
  const silent = failures.flatMap(({ isSilent, place }) => (isSilent ? [place] : []));
  return { ...progress, phase: 'telling', wave: progress.wave + 1, toldAtMs: 0, silent };
}

/** A person halts it; nothing changes when it is over. */
export function halted(progress: Progress, reason: string): Progress {
  const isOver = progress.phase === 'done' || progress.phase === 'halted';
  return isOver ? progress : { ...progress, phase: 'halting', reason };
}

/** Those that have not begun know that they are not to. */
export function allHeld(progress: Progress): Progress {
  return { ...progress, phase: 'halted' };
}

/** All that were told and are not updated are told again, and what has failed is tried again. */
export function resumed({ reason: _, ...progress }: Progress): Progress {
  return { ...progress, phase: 'telling', attempt: progress.attempt + 1, toldAtMs: 0, away: [], silent: [] };
}
