import { describe, expect, it } from 'vitest';
import { type Delta, NO_FLOOR, State } from '../../../gateway/cluster/crdt/core/index.ts';
import { Stability } from '../../../gateway/cluster/crdt/sync/stability.ts';
import { sweep } from '../../support/tier.ts';
import { profileOf } from '../parts.ts';
import { type StateRunOptions, simulateState } from './simulation.ts';

const SEEDS = Number(process.env['LATTICE_SIM_SEEDS'] ?? sweep(8, 30));
const FAILED_ONCE: [seed: number, why: string][] = [
  [340, 'a removal that was dropped here and not there won against a later write'],
  [361, 'a new gateway, whose clock was behind, wrote where a removal had been dropped'],
  [431, 'a removal was dropped that stood above others by its epoch'],
  [3430, 'a peer that knew as much seemed to differ in the middle of a join'],
  [20003704, 'a gateway wrote nothing under its new name, so no peer took over its earlier writes'],
  [20012022, 'a new gateway kept a value that had lost against a removal which most others had dropped'],
  [20069419, 'a value came from a third while two compared their sums, of which one had removed it'],
];
const PLANTED_SEEDS_MAX = 80;
const TIMEOUT_MS = 120_000;

it(`replicas are equal, causes come first, and nothing removed rises again, ${SEEDS} seeds`, {
  timeout: TIMEOUT_MS,
}, () => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const profile = profileOf(seed);
    const { violation } = simulateState({ seed, profile });
    expect(violation, `seed ${seed}, profile ${profile}`).toBeUndefined();
  }
});

it.each(FAILED_ONCE)('seed %i, which failed once: %s', (seed) => {
  expect(simulateState({ seed, profile: profileOf(seed) }).violation).toBeUndefined();
});

it('the same seed is the same run', () => {
  const runs = [1, 2].map(() => simulateState({ seed: 7, profile: 'everything' }).hash);
  expect(runs[0]).toBe(runs[1]);
});

/** Patches a method and returns a function that restores it. */
function plant<T extends object, Name extends keyof T>(
  prototype: T,
  name: Name,
  bug: (original: T[Name]) => T[Name],
): () => void {
  const original = prototype[name];
  prototype[name] = bug(original);
  return () => {
    prototype[name] = original;
  };
}

type Join = State['joinInSteps'];

const BUGS: { name: string; shows: RegExp; run?: Partial<StateRunOptions>; plant?: () => () => void }[] = [
  { name: 'what is not on the disk is told', shows: /given out twice|has forgotten/, run: { isHasty: true } },
  {
    name: 'writes are taken in before what they were made after',
    shows: /not all that it was made after/,
    plant: () =>
      together(
        plant(State.prototype, 'canJoin', (canJoin) => without({ from: new Map() }, canJoin)),
        plant(State.prototype, 'joinInSteps', (join) => onlyWhatIsNew(join)),
      ),
  },
  {
    name: 'a removal is dropped once it is on the own disk',
    shows: /again, which was removed/,
    plant: () => plant(Stability.prototype, 'stable', () => (durable) => durable),
  },
  {
    name: 'who has missed removals that were dropped is told the rest alone',
    shows: /again, which was removed/,
    plant: () =>
      together(
        plant(State.prototype, 'canSyncByDelta', () => () => true),
        plant(State.prototype, 'canJoin', (canJoin) => without({ floor: NO_FLOOR }, canJoin)),
      ),
  },
  {
    name: 'no removal is ever dropped',
    shows: /[1-9] removals/,
    plant: () => plant(State.prototype, 'prune', () => () => 0),
  },
  {
    name: 'what stands beside a value is not said',
    shows: /should have/,
    plant: () =>
      plant(
        State.prototype,
        'since',
        (since) =>
          function (this: State, from, only): Delta {
            const delta = since.call(this, from, only);
            return { ...delta, entries: delta.entries.map((entry) => ({ ...entry, beside: [] })) };
          },
      ),
  },
  {
    name: 'a stamp is rounded where it is taken in',
    shows: /know the same and are not the same/,
    plant: () =>
      plant(
        State.prototype,
        'joinInSteps',
        (join) =>
          function (this: State, delta, entriesPerStep): ReturnType<Join> {
            const entries = delta.entries.map((entry) => ({ ...entry, stampMs: Math.round(entry.stampMs) }));
            return join.call(this, { ...delta, entries }, entriesPerStep);
          },
      ),
  },
];

function together(...ends: (() => void)[]): () => void {
  return () => {
    for (const end of ends) end();
  };
}

function without(condition: Partial<Delta>, canJoin: State['canJoin']): State['canJoin'] {
  return function (this: State, delta) {
    return canJoin.call(this, { ...delta, ...condition });
  };
}

/** Bug: advances the version vector only for replicas that have entries in the delta. */
function onlyWhatIsNew(join: Join): Join {
  return function (this: State, delta, entriesPerStep) {
    const brought = new Set(delta.entries.map(({ replica }) => replica));
    const to = new Map([...delta.to].filter(([replica]) => brought.has(replica)));
    return join.call(this, { ...delta, to }, entriesPerStep);
  };
}

describe('a planted bug', () => {
  it.each(BUGS)('is caught: $name', { timeout: TIMEOUT_MS }, ({ name, shows, run, plant }) => {
    const takeOut = plant?.();
    try {
      for (let seed = 1; seed <= PLANTED_SEEDS_MAX; seed++) {
        const { violation } = simulateState({ seed, profile: profileOf(seed), ...run });
        if (violation === undefined || !shows.test(violation)) continue;
        console.log(`${name}: seed ${seed}, ${violation.split('\n')[0]}`);
        return;
      }
    } finally {
      takeOut?.();
    }
    expect.unreachable(`${PLANTED_SEEDS_MAX} seeds have not shown it`);
  });
});
