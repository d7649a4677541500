import { expect, test } from 'vitest';
import { ALL_TIME } from '../../../core/history/index.ts';
import { resultDeletions } from '../../../gateway/edits/results.ts';
import { HOUR_MS, historyStore, point, START_MS } from './history-store.ts';

const [input, result] = ['level', 'twice'].map((metric) => ({ device: 'tank', metric }));
const uses = [{ input, result, span: [ALL_TIME.fromMs, ALL_TIME.toMs] }];

test('deletes no results beyond expired readings, and none from before the first', async () => {
  const { client } = await historyStore();
  const rows = [{ level: 61 }, { level: 1 }, { level: 61, twice: 122 }, { level: 1, twice: 2 }];
  await client.write(rows.map((fields, at) => point('tank', (100 + at) * HOUR_MS, fields)));
  const hoursOf = async (selection: object) => {
    const deletion = {
      kind: 'delete',
      atMs: START_MS + 200 * HOUR_MS,
      devices: ['tank'],
      metrics: ['level'],
      ...selection,
    };
    const found = await resultDeletions(client, 'test', deletion, uses);
    return found.map(({ fromMs, toMs }) => [fromMs, toMs].map((ms) => (ms - START_MS) / HOUR_MS));
  };
  // Only rollups are left of the first 100 hours.
  expect(await hoursOf({ fromMs: START_MS, toMs: START_MS + HOUR_MS })).toEqual([[0, 1]]);
  expect(await hoursOf({ fromMs: START_MS, toMs: START_MS + 200 * HOUR_MS, above: 60 })).toEqual([[102, 103]]);
});
