import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import {
  NEW_DEVICE,
  runningVersion,
  stepUpdate,
  type UpdateEvent,
  type UpdateState,
} from '../../../../core/device/updates/index.ts';

const wanted = (version: number, attempt = 1) => ({ version, attempt });
const after = (state: UpdateState, ...events: UpdateEvent[]): UpdateState =>
  events.reduce((now, event) => stepUpdate(now, event).state, state);
const updated = (state: UpdateState, version: number): UpdateState =>
  after(
    state,
    { type: 'desired', wanted: wanted(version) },
    { type: 'fetched', wanted: wanted(version) },
    { type: 'started' },
    { type: 'well' },
    { type: 'started' },
    { type: 'well' },
  );
const TWO = updated(updated(NEW_DEVICE, 1), 2);

it('installs a release in the inactive slot, tries it, and keeps it if it is healthy', () => {
  expect(TWO).toMatchObject({ runs: 'b', slots: { a: 1, b: 2 }, provenVersion: 2, trial: undefined });
  const { state, effects } = stepUpdate(TWO, { type: 'desired', wanted: wanted(3) });
  expect(effects).toEqual([{ type: 'fetch', slot: 'a', wanted: wanted(3) }]);
  expect(state.slots).toEqual({ b: 2 });
  const fetched = stepUpdate(state, { type: 'fetched', wanted: wanted(3) });
  expect(fetched.effects).toEqual([{ type: 'restart' }]);
  expect(fetched.state).toMatchObject({ runs: 'a', slots: { a: 3, b: 2 }, trial: { before: 'b' } });
});

it('rolls back an unhealthy release, reports why, and retries it only on request', () => {
  const trial = after(TWO, { type: 'desired', wanted: wanted(3) }, { type: 'fetched', wanted: wanted(3) });
  const { state, effects } = stepUpdate(trial, { type: 'unwell', reason: 'No connection.' });
  expect(effects).toEqual([{ type: 'restart' }]);
  expect(runningVersion(state)).toBe(2);
  expect(state.failed).toMatchObject({ version: 3, code: 'UPDATE_UNHEALTHY', reason: 'No connection.' });
  expect(stepUpdate(state, { type: 'desired', wanted: wanted(3) }).effects).toEqual([]);
  expect(stepUpdate(state, { type: 'desired', wanted: wanted(3, 2) }).effects).toHaveLength(1);
});

it('postpones a trial during which the machine keeps resetting, without blaming the release', () => {
  const trial = after(TWO, { type: 'desired', wanted: wanted(3) }, { type: 'fetched', wanted: wanted(3) });
  const state = after(trial, ...Array(10).fill({ type: 'started' }));
  expect(runningVersion(state)).toBe(3);
  expect(after(state, { type: 'started' })).toMatchObject({ runs: 'b', failed: undefined });
});

it('refuses a release older than one that has run', () => {
  const { state, effects } = stepUpdate(TWO, { type: 'desired', wanted: wanted(1) });
  expect(effects).toEqual([]);
  expect(state.failed).toMatchObject({ version: 1, isReturned: false, code: 'ARTIFACT_OUTDATED' });
});

it('falls back to the other slot, or to the factory version, when a release is lost', () => {
  const one = after(TWO, { type: 'lost' });
  expect(one).toMatchObject({ runs: 'a', slots: { a: 1 } });
  expect(after(one, { type: 'lost' })).toMatchObject({ runs: undefined, slots: {} });
});

it('does not fall back to an unhealthy release when the running one is lost', () => {
  const trial = after(TWO, { type: 'desired', wanted: wanted(3) }, { type: 'fetched', wanted: wanted(3) });
  const back = after(trial, { type: 'unwell', reason: 'No connection.' });
  expect(runningVersion(back)).toBe(2);
  expect(after(back, { type: 'lost' })).toMatchObject({ runs: undefined, trial: undefined });
});

/** As in practice, a release is fetched only after it was requested. */
it('always has an intact release to run, after any sequence of events', async () => {
  const version = fc.integer({ min: 1, max: 5 });
  const event = fc.oneof(
    fc.record({
      type: fc.constant('desired' as const),
      wanted: fc.record({ version, attempt: fc.constantFrom(1, 2) }),
    }),
    fc.constantFrom<UpdateEvent>({ type: 'started' }, { type: 'well' }, { type: 'unwell', reason: 'x' }),
    fc.constant('fetched' as const),
  );
  await fc.assert(
    fc.property(fc.array(event, { maxLength: 60 }), (events) => {
      let state = NEW_DEVICE;
      let fetching: { version: number; attempt: number } | undefined;
      for (const one of events) {
        if (one === 'fetched' && fetching === undefined) continue;
        const step = stepUpdate(state, one === 'fetched' ? { type: 'fetched', wanted: fetching! } : one);
        state = step.state;
        if (one === 'fetched') fetching = undefined;
        for (const effect of step.effects) if (effect.type === 'fetch') fetching = effect.wanted;
        expect(state.runs === undefined || state.slots[state.runs] !== undefined).toBe(true);
        expect(state.trial === undefined || state.runs !== state.trial.before).toBe(true);
        if (state.trial === undefined) expect(runningVersion(state)).toBeLessThanOrEqual(state.provenVersion);
      }
    }),
  );
});
