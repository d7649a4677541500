/*
 * Which release a device runs. It has two slots: one runs, and the next release is put into the other. Each step is a new state, which is
 * on the disk before anything follows from it; so wherever the power is cut, the device finds a state that it can go on from, and always one
 * whose slot holds a whole release.
 *
 *   desired -> fetch into the other slot -> fetched: that slot runs, on trial -> restart
 *                                                    well: the trial is over
 *                                                    unwell, or started too often: the slot before runs again, restart
 */

export type Slot = 'a' | 'b';

/** What the shadow desires, as far as it decides. */
export interface Wanted {
  version: number;
  /** A version that has failed is tried again when this has changed. */
  attempt: number;
}

export interface UpdateState {
  /** Undefined: what the device came with. */
  runs: Slot | undefined;
  /** The versions that are whole in their slots, but for one that was not well. */
  slots: Readonly<Partial<Record<Slot, number>>>;
  /** While what runs has not shown that it is well. */
  trial: { starts: number; attempt: number; before: Slot | undefined } | undefined;
  /** The greatest version that was well; there is no way below. */
  provenVersion: number;
  /** What became of the last version that does not run. */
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
  /** The device, or its program, begins. */
  | { type: 'started' }
  /** What is to run is not in its slot any more. */
  | { type: 'lost' }
  | { type: 'desired'; wanted: Wanted }
  /** The release is whole in the slot that it was to be fetched into. */
  | { type: 'fetched'; wanted: Wanted }
  /** It cannot be had, however often it is tried. */
  | { type: 'refused'; wanted: Wanted; code: string; reason: string }
  | { type: 'well' }
  | { type: 'unwell'; reason: string };

export type UpdateEffect = { type: 'fetch'; slot: Slot; wanted: Wanted } | { type: 'restart' };

export interface UpdateStep {
  state: UpdateState;
  effects: UpdateEffect[];
}

/** Starts that a release on trial has to show that it is well. */
export const STARTS_MAX = 3;

/** The version that runs; 0 for what the device came with. */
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
        : { state: returned(state, event.reason), effects: [{ type: 'restart' }] };
  }
}

function onStarted(state: UpdateState): UpdateStep {
  const { trial } = state;
  if (trial === undefined) return { state, effects: [] };
  if (trial.starts >= STARTS_MAX) {
    const reason = `The release was started ${STARTS_MAX} times and never became healthy.`;
    return { state: returned(state, reason), effects: [] };
  }
  return { state: { ...state, trial: { ...trial, starts: trial.starts + 1 } }, effects: [] };
}

/** The other slot is next, and then what the device came with. */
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
  // What is on trial is seen through first.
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

function returned(state: UpdateState, reason: string): UpdateState {
  const { trial } = state;
  // It is whole, and still nothing to go on with should the other one be lost.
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
