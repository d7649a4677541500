import { expect, it } from 'vitest';
import { seededRandom } from '../../../../../core/base/random/index.ts';
import { DeviceNames } from '../../../../../gateway/edits/index.ts';
import { movedAlerts } from '../../../../../gateway/features/alerts/state/moves.ts';

it.each([1, 2, 3, 4, 5, 6, 7, 8])(
  'keeps each alert with its device when names are swapped and reused (seed %i)',
  (seed) => {
    const random = seededRandom(`moves-${seed}`);
    const [log, present] = [{ edits: [] }, ['a', 'b', 'c']];
    const [own, names] = [[...present], new DeviceNames(log)];
    const phases = ['firing', 'firing', 'over'];
    let alerts = new Map(present.map((name, value) => [name, { phase: phases[value], sinceMs: 1, lastMs: 1, value }]));
    for (let atMs = 1_000; atMs < 100_000; atMs += 1 + random.below(5_000)) {
      const [at, free] = [random.below(3), ['a', 'b', 'c', 'd'].find((name) => !present.includes(name))];
      log.edits = [...log.edits, { kind: 'rename', from: present[at], to: free, names: [[own[at], free]], atMs }];
      present[at] = free;
      if (random.below(3) > 0) continue;
      const [moved, ended] = movedAlerts(alerts, names, atMs);
      expect([present.map((name) => moved.get(name)?.value), moved.size, ended]).toEqual([[0, 1, 2], 3, []]);
      alerts = moved;
    }
  },
);
