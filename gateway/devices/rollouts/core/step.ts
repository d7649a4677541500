import type { DeviceStatus, Outcome, Plan, Progress } from './types.ts';

/*
 * The rollout state machine. The next wave starts when every device notified so far is updated and reporting, has failed or was
 * offline, and at least one is updated. The rollout halts if too many of the devices notified so far have failed.
 */

export const FIRST_PROGRESS: Progress = {
  phase: 'telling',
  wave: 0,
  attempt: 1,
  toldAtMs: 0,
  away: [],
  silent: [],
};

export const isOver = ({ phase }: Pick<Progress, 'phase'>): boolean => phase === 'done' || phase === 'halted';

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
    const { is, isInstalled, hasMovedOn, isProgramDown, state } = outcome;
    if (isOver(progress) && hasMovedOn && silent.has(place)) {
      return { is: 'failed', reason: 'The device failed, and has since been sent a later release.', isSilent: true };
    }
    if (is !== 'waiting') return { is };
    // A device that timed out still counts as failed if it is offline when notified again.
    if (!silent.has(place)) {
      if (away.has(place) && !isInstalled) return { is: 'away' };
      if (phase === 'done') return { is: hasMovedOn || isProgramDown ? 'updated' : 'away' };
      if (!isLate) return { is: 'waiting' };
    }
    const reason = isInstalled
      ? `The device installed the release, but ${isProgramDown ? 'its program is not running' : 'did not keep reporting'}.`
      : `The device did not report within ${Math.round(plan.patienceMs / 1_000)} s.${state === undefined ? '' : ` Last state: ${state}`}`;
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
  const ended = { ...progress, silent: failures.map(({ place }) => place) };
  const targeted = all.filter(({ is }) => is !== 'skipped').length;
  const isLast = progress.wave === plan.waves.length - 1;
  if (first !== undefined && failures.length > Math.floor(plan.failingMax * targeted)) {
    const share = `${failures.length} of ${targeted} ${targeted === 1 ? 'device' : 'devices'} failed`;
    return { ...ended, phase: 'halting', reason: `${share}. ${plan.devices[first.place]}: ${first.reason}` };
  }
  if (targeted === 0 && isLast && !plan.isProven)
    return { ...ended, phase: 'halting', reason: 'No targeted device accepts updates.' };
  if (all.some(({ is }) => is === 'waiting')) return progress;
  if (targeted > 0 && !all.some(({ is }) => is === 'updated')) {
    // No device has tested the release yet, so do not expand the rollout.
    if (nowMs - progress.toldAtMs < plan.patienceMs) return progress;
    return { ...ended, phase: 'halting', reason: 'All targeted devices were offline.' };
  }
  if (isLast) return { ...ended, phase: 'done' };
  const silent = failures.flatMap(({ isSilent, place }) => (isSilent ? [place] : []));
  return { ...progress, phase: 'telling', wave: progress.wave + 1, toldAtMs: 0, silent };
}

/** A manual halt; no effect on a finished rollout. */
export function halted(progress: Progress, reason: string): Progress {
  return isOver(progress) ? progress : { ...progress, phase: 'halting', reason };
}

/** Completes a halt. Call it once the devices that have not started updating have been told to keep their version. */
export function haltCompleted(progress: Progress): Progress {
  return { ...progress, phase: 'halted' };
}

/** Starts a new attempt, which notifies again every device of the waves so far that has not updated. */
export function resumed({ reason: _, ...progress }: Progress): Progress {
  return { ...progress, phase: 'telling', attempt: progress.attempt + 1, toldAtMs: 0, away: [], silent: [] };
}
