/*
 * The A/B update state machine: one slot runs while the next release is written to the other. Each state is saved before its
 * effects run, so after a power cut the device can resume, and the running slot always holds a complete release.
 *
 *   desired -> fetch into the other slot -> fetched: that slot runs, on trial -> restart
 *                                                    healthy: restart; healthy again: the trial ends, restart
 *                                                    unhealthy: roll back, restart
 *
 * The launcher also rolls back a release that keeps failing, on trial or not (run-record.ts). The flashed launcher and every release share
 * this state, and each drops any field that it does not know.
 */

export type Slot = 'a' | 'b';

/** The release that the device's shadow requests. */
export interface Wanted {
  version: number;
  /** Changing this retries a failed version. */
  attempt: number;
}

export interface UpdateState {
  /** The slot that is running; undefined for the factory release. */
  runs: Slot | undefined;
  /** The complete release in each slot, excluding one that failed its trial. */
  slots: Readonly<Partial<Record<Slot, number>>>;
  /** Set until the running release has proved healthy. */
  trial: { starts: number; attempt: number; before: Slot | undefined } | undefined;
  /** The highest version that proved healthy; lower ones are refused. */
  provenVersion: number;
  /**
   * The last version that was refused or rolled back. During a trial it may instead hold the RESTARTED marker, which means that the release
   * has passed the first of its two health checks.
   */
  failed: (Wanted & { isReturned: boolean; code: string; reason: string }) | undefined;
}

export const NEW_DEVICE: UpdateState = {
  runs: undefined,
  slots: {},
  trial: undefined,
  provenVersion: 0,
  failed: undefined,
};

export type UpdateEvent =
  | { type: 'started' }
  /** The running slot's release is missing or corrupt. */
  | { type: 'lost' }
  | { type: 'desired'; wanted: Wanted }
  | { type: 'fetched'; wanted: Wanted }
  /** A permanent failure; retrying would not help. */
  | { type: 'refused'; wanted: Wanted; code: string; reason: string }
  | { type: 'well' }
  | { type: 'unwell'; reason: string }
  /** The release's health could not be tested, because no broker was reachable or a newer program is desired. No failure is recorded. */
  | { type: 'postponed' };

export type UpdateEffect = { type: 'fetch'; slot: Slot; wanted: Wanted } | { type: 'restart' };

export interface UpdateStep {
  state: UpdateState;
  effects: UpdateEffect[];
}

/**
 * A release that starts this many times without finishing its health check is rolled back, since it may be rebooting the machine. No
 * failure is recorded, so the release is tried again later.
 */
const STARTS_MAX = 10;
/** A release must pass its health check twice, with a restart in between. After the first pass, this marker is stored in `failed`. */
const RESTARTED = {
  isReturned: false,
  code: 'UPDATE_WAITS',
  reason: 'The release must also be healthy after a restart.',
};

/** 0 for the factory release. */
export function runningVersion({ runs, slots }: Pick<UpdateState, 'runs' | 'slots'>): number {
  return runs === undefined ? 0 : (slots[runs] ?? 0);
}

export function stepUpdate(state: UpdateState, event: UpdateEvent): UpdateStep {
  switch (event.type) {
    case 'started':
      return onStarted(state);
    case 'lost':
      return { state: rolledBack(state, 'The release is incomplete or corrupt on disk.'), effects: [] };
    case 'desired':
      return onDesired(state, event.wanted);
    case 'fetched':
      return onFetched(state, event.wanted);
    case 'refused': {
      const { wanted, code, reason } = event;
      return { state: { ...state, failed: { ...wanted, isReturned: false, code, reason } }, effects: [] };
    }
    case 'well':
    case 'unwell':
    case 'postponed': {
      if (state.trial === undefined) return { state, effects: [] };
      const reason = event.type === 'unwell' ? event.reason : undefined;
      const next = event.type === 'well' ? passed(state, state.trial) : rolledBack(state, reason);
      return { state: next, effects: [{ type: 'restart' }] };
    }
  }
}

function onStarted(state: UpdateState): UpdateStep {
  const { trial } = state;
  if (trial === undefined) return { state, effects: [] };
  if (trial.starts >= STARTS_MAX) return { state: rolledBack(state, undefined), effects: [] };
  return { state: { ...state, trial: { ...trial, starts: trial.starts + 1 } }, effects: [] };
}

function passed(state: UpdateState, trial: NonNullable<UpdateState['trial']>): UpdateState {
  const version = runningVersion(state);
  return state.failed?.code === RESTARTED.code
    ? { ...state, trial: undefined, failed: undefined, provenVersion: Math.max(state.provenVersion, version) }
    : { ...state, trial: { ...trial, starts: 0 }, failed: { version, attempt: trial.attempt, ...RESTARTED } };
}

function onDesired(state: UpdateState, wanted: Wanted): UpdateStep {
  const { runs, trial, failed, provenVersion } = state;
  const { version, attempt } = wanted;
  const hasFailed = failed?.version === version && failed.attempt === attempt;
  // Ignore a version that is running or has failed, and any request while a new release is still on trial.
  if (version === runningVersion(state) || hasFailed || trial !== undefined) return { state, effects: [] };
  if (version < provenVersion) {
    const reason = `Version ${version} is older than the confirmed version ${provenVersion}.`;
    return stepUpdate(state, { type: 'refused', wanted, code: 'ARTIFACT_OUTDATED', reason });
  }
  const slot = otherSlot(runs);
  const { [slot]: overwritten, ...slots } = state.slots;
  return {
    state: overwritten === undefined ? state : { ...state, slots },
    effects: [{ type: 'fetch', slot, wanted }],
  };
}

function onFetched(state: UpdateState, { version, attempt }: Wanted): UpdateStep {
  const slot = otherSlot(state.runs);
  return {
    state: {
      ...state,
      runs: slot,
      slots: { ...state.slots, [slot]: version },
      trial: { starts: 0, attempt, before: state.runs },
    },
    effects: [{ type: 'restart' }],
  };
}

/**
 * The state after rolling back the running release: the device runs the release in its other A/B slot, or the factory release if that slot
 * is empty. The rollback is recorded in `failed` only if it has a `reason`.
 */
export function rolledBack(
  state: UpdateState,
  reason: string | undefined,
  attempt = state.trial?.attempt ?? 0,
): UpdateState {
  const { runs, trial, failed } = state;
  if (runs === undefined) return state;
  // Forget the failed release, so that it is never used as a fallback.
  const { [runs]: version = 0, ...slots } = state.slots;
  const back = { ...state, runs: otherSlot(runs) in slots ? otherSlot(runs) : undefined, slots, trial: undefined };
  if (reason === undefined) return { ...back, failed: undefined };
  // If a newer release was rolled back earlier, keep it in `failed`. The shadow may still request it, and it would be installed again.
  if (trial === undefined && failed?.isReturned && failed.version > version) {
    return { ...back, failed: { ...failed, reason: `${failed.reason} Version ${version} failed too: ${reason}` } };
  }
  return { ...back, failed: { version, attempt, isReturned: true, code: 'UPDATE_UNHEALTHY', reason } };
}

function otherSlot(slot: Slot | undefined): Slot {
  return slot === 'a' ? 'b' : 'a';
}
