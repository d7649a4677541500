/*
 * The A/B update state machine: one slot runs while the next release is written to the other. Each state is saved before its
 * effects run, so after a power cut the device can resume, and the running slot always holds a complete release.
 *
 *   desired -> fetch into the other slot -> fetched: that slot runs, on trial -> restart
 *                                                    healthy: the trial ends
 *                                                    unhealthy, or too many starts: roll back, restart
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
  /** The last version that was refused or rolled back. */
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
  | { type: 'unwell'; reason: string };

export type UpdateEffect = { type: 'fetch'; slot: Slot; wanted: Wanted } | { type: 'restart' };

export interface UpdateStep {
  state: UpdateState;
  effects: UpdateEffect[];
}

/** How often a release on trial may start before it is rolled back. */
export const STARTS_MAX = 3;

/** 0 for the factory release. */
export function runningVersion({ runs, slots }: Pick<UpdateState, 'runs' | 'slots'>): number {
  return runs === undefined ? 0 : (slots[runs] ?? 0);
}

export function stepUpdate(state: UpdateState, event: UpdateEvent): UpdateStep {
  switch (event.type) {
    case 'started':
      return onStarted(state);
    case 'lost':
      return { state: withoutLost(state), effects: [] };
    case 'desired':
      return onDesired(state, event.wanted);
    case 'fetched':
      return onFetched(state, event.wanted);
    case 'refused': {
      const { wanted, code, reason } = event;
      return { state: { ...state, failed: { ...wanted, isReturned: false, code, reason } }, effects: [] };
    }
    case 'well': {
      if (state.trial === undefined) return { state, effects: [] };
      const provenVersion = Math.max(state.provenVersion, runningVersion(state));
      return { state: { ...state, trial: undefined, failed: undefined, provenVersion }, effects: [] };
    }
    case 'unwell':
      return state.trial === undefined
        ? { state, effects: [] }
        : { state: rolledBack(state, event.reason), effects: [{ type: 'restart' }] };
  }
}

function onStarted(state: UpdateState): UpdateStep {
  const { trial } = state;
  if (trial === undefined) return { state, effects: [] };
  if (trial.starts >= STARTS_MAX) {
    const reason = `The release was started ${STARTS_MAX} times and never became healthy.`;
    return { state: rolledBack(state, reason), effects: [] };
  }
  return { state: { ...state, trial: { ...trial, starts: trial.starts + 1 } }, effects: [] };
}

/** Falls back to the other slot, or else the factory release. */
function withoutLost(state: UpdateState): UpdateState {
  const { runs, slots } = state;
  if (runs === undefined) return state;
  const other = otherSlot(runs);
  const { [runs]: lost = 0, [other]: spare } = slots;
  const reason = 'The release is incomplete or corrupt on disk.';
  return {
    ...state,
    runs: spare === undefined ? undefined : other,
    slots: spare === undefined ? {} : { [other]: spare },
    trial: undefined,
    failed: { version: lost, attempt: state.trial?.attempt ?? 0, isReturned: true, code: 'UPDATE_UNHEALTHY', reason },
  };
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

function rolledBack(state: UpdateState, reason: string): UpdateState {
  const { trial } = state;
  // Forget the failed release, so that it is never used as a fallback.
  const { [state.runs as Slot]: version = 0, ...slots } = state.slots;
  const attempt = trial?.attempt ?? 0;
  return {
    ...state,
    runs: trial?.before,
    slots,
    trial: undefined,
    failed: { version, attempt, isReturned: true, code: 'UPDATE_UNHEALTHY', reason },
  };
}

function otherSlot(slot: Slot | undefined): Slot {
  return slot === 'a' ? 'b' : 'a';
}
