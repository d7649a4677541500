import { describe, expect, it } from 'vitest';
import type { FaultProfile } from '../world/faults/index.ts';
import { simulate } from './index.ts';

/** Regression seeds, each with the bug that it found in the production code, the disk model or the observer. */
const FOUND: [seed: number, profile: FaultProfile, bug: string][] = [
  [11, 'everything', 'a leader that was removed stopped when its own acknowledgement came from the disk'],
  [1468, 'everything', 'a leader with a slow disk answered a lease read from less than it had committed'],
  [10_084, 'everything', 'a log that went on behind a snapshot whose record was lost could not be read again'],
  [10_448, 'everything', 'voters that were taken in and restarted before they had a snapshot could not vote'],
  [
    30_234,
    'everything',
    'a candidate won by the votes of others, lost its own with its power, and won the same term again',
  ],
  [
    352_494,
    'everything',
    'the observer took it for a fault that a late leader overwrites what was committed after its term',
  ],
  [419_596, 'everything', 'the same, behind a clogged network'],
  [
    520_012,
    'everything',
    'the observer took it for a fault that a later leader overwrites an entry with one of an earlier term',
  ],
  [697_746, 'everything', 'the model of the disk wrote behind a torn record that it had failed to cut off'],
  [
    163_894,
    'everything',
    'the record of a checkpoint took back that a change of the members was committed, and an old majority elected a leader without what the new one had',
  ],
  [24_821, 'disks', 'a record that was torn was not cut off by the model on a full disk, and others came behind it'],
  [12_981, 'lossy', 'a member with a slow disk was sent one snapshot after the other, and never caught up'],
  [
    51_150,
    'everything',
    'the model of the disk wrote behind a torn record while a paused process had not heard that it was not cut off',
  ],
  [150_568, 'everything', 'a question that came twice to a leader that led no more confirmed the reads in between'],
];

describe('a seed that once failed', () => {
  it.each(FOUND)('%i under %s: %s', (seed, profile) => {
    expect(simulate({ seed, profile }).violation).toBeUndefined();
  });
});
