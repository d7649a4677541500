import type { DeviceStatus, Outcome, Plan, Progress } from './types.ts';

/*
 * The rollout state machine. The next wave starts when every device of the current one has updated, failed or was offline, and at
 * least one has updated. The rollout halts if too many of the devices notified so far have failed.
 */

export const FIRST_PROGRESS: Progress = {
  phase: 'telling',
  wave: 0,
  attempt: 1,
  toldAtMs: 0,
  away: [],
  silent: [],
};

/** A wave's half-open range of indexes into the plan's devices. */
export function waveOf({ waves }: Pick<Plan, 'waves'>, wave: number): { from: number; to: number } {
  return { from: wave === 0 ? 0 : (waves[wave - 1] as number), to: waves[wave] as number };
}

/** Records that the current wave has been notified. `away` has the indexes of the devices that were offline. */
export function waveNotified(progress: Progress, away: readonly number[], nowMs: number): Progress {
  const all = [...new Set([...progress.away, ...away])].sort((one, other) => one - other);
  return { ...progress, phase: 'watching', toldAtMs: Math.round(nowMs), away: all };
}

/** The status of every notified device, in plan order. */
export function deviceStatuses(
  plan: Plan,
  progress: Progress,
  outcomeOf: (place: number) => Outcome,
  nowMs: number,
): DeviceStatus[] {
  const { phase, wave, toldAtMs } = progress;
  const { from, to } = waveOf(plan, wave);
  const [away, silent] = [new Set(progress.away), new Set(progress.silent)];
  const isLate = phase === 'watching' && nowMs - toldAtMs >= plan.patienceMs;
  return Array.from({ length: phase === 'telling' ? from : to }, (_, place): DeviceStatus => {
    const outcome = outcomeOf(place);
    if (outcome.is === 'failed') return { ...outcome, isSilent: false };
    if (outcome.is === 'updated') return { is: 'updated' };
    // A device that timed out still counts as failed if it is offline when notified again.
    if (away.has(place) && !silent.has(place)) return { is: 'away' };
    if (!isLate && !silent.has(place)) return { is: 'waiting' };
    const reason = `The device did not report within ${Math.round(plan.patienceMs / 1_000)} s.`;
    return { is: 'failed', reason, isSilent: true };
  });
}

/** Advances a rollout from its devices' outcomes. Returns `progress` itself while the wave is still pending. */
export function watched(
  plan: Plan,
  progress: Progress,
  outcomeOf: (place: number) => Outcome,
  nowMs: number,
): Progress {
  if (progress.phase !== 'watching') return progress;
  const all = deviceStatuses(plan, progress, outcomeOf, nowMs);
  const failures = all.flatMap((standing, place) => (standing.is === 'failed' ? [{ ...standing, place }] : []));
  const [first] = failures;
  if (first !== undefined && failures.length > Math.floor(plan.failingMax * all.length)) {
    const share = `${failures.length} of ${all.length} ${all.length === 1 ? 'device' : 'devices'} failed`;
    return { ...progress, phase: 'halting', reason: `${share}. ${plan.devices[first.place]}: ${first.reason}` };
  }
  if (all.some(({ is }) => is === 'waiting')) return progress;
  if (!all.some(({ is }) => is === 'updated')) {
    // No device has tested the release yet, so do not expand the rollout.
    if (nowMs - progress.toldAtMs < plan.patienceMs) return progress;
    return { ...progress, phase: 'halting', reason: 'All targeted devices were offline.' };
  }
  if (progress.wave === plan.waves.length - 1) return { ...progress, phase: 'done' };
  const silent = failures.flatMap(({ isSilent, place }) => (isSilent ? [place] : []));
  return { ...progress, phase: 'telling', wave: progress.wave + 1, toldAtMs: 0, silent };
}

/** A manual halt; no effect on a finished rollout. */
export function halted(progress: Progress, reason: string): Progress {
  const isOver = progress.phase === 'done' || progress.phase === 'halted';
  return isOver ? progress : { ...progress, phase: 'halting', reason };
}

/** Completes a halt. Call it once the devices that have not started updating have been told to keep their version. */
export function haltCompleted(progress: Progress): Progress {
  return { ...progress, phase: 'halted' };
}

/** Starts a new attempt, which notifies again every device of the waves so far that has not updated. */
export function resumed({ reason: _, ...progress }: Progress): Progress {
  return { ...progress, phase: 'telling', attempt: progress.attempt + 1, toldAtMs: 0, away: [], silent: [] };
}
