import { expect, it, vi } from 'vitest';
import { seededRandom } from '../../../core/base/random/index.ts';
import { SEED } from '../../support/seed.ts';
import { sweep } from '../../support/tier.ts';
import { HOUR_MS, historyStore, point, START_MS } from './history-store.ts';

const NAMES = ['a', 'b', 'c d'];
const SLOT_MS = HOUR_MS / 3;
const SLOTS = 2_000;
const CONTENTS = [
  'SELECT t, seq, tq FROM reading GROUP BY device, room',
  ...['1m', '1h'].map((level) => `SELECT t_sum, t_count, t_min, t_max FROM "${level}".reading GROUP BY device`),
  `SELECT sum(t) FROM reading WHERE time >= ${START_MS}ms AND time < ${START_MS}ms + 40d GROUP BY device, time(1d)`,
  'SHOW TAG VALUES FROM reading WITH KEY = device',
];

it.each(Array.from({ length: sweep(2, 12) }, (_, at) => SEED + at))(
  'moves as the copy does (seed %i)',
  async (seed) => {
    const random = seededRandom(seed);
    const [moving, copying] = [await historyStore(), await historyStore()];
    vi.spyOn(copying.client, 'move').mockResolvedValue(undefined);
    const both = <T>(action: (store: typeof moving) => Promise<T>) => Promise.all([action(moving), action(copying)]);
    let [seq, movedSteps] = [2n ** 60n, 0];
    for (let round = 0; round < 6; round++) {
      const at = random.below(3);
      const [from = '', to = ''] = [NAMES[at], NAMES[(at + 1 + random.below(2)) % 3]];
      let slot = random.below(SLOTS);
      for (const name of [from, to]) {
        const tags = random.below(6) === 0 ? { room: 'x' } : {};
        const points = Array.from({ length: 1 + random.below(200) }, () =>
          point(name, slot++ * SLOT_MS, { t: random.below(99), seq: seq++, tq: 'sync' }, tags),
        );
        slot -= random.below(4);
        await both((store) => store.client.write(points));
        if (random.below(3) > 0) await both((store) => store.rollUp());
      }
      const limit = {
        [['fromMs', 'untilMs'][random.below(4)] ?? 'atMs']: START_MS + (slot - random.below(300)) * SLOT_MS,
      };
      const edit = { kind: 'merge' as const, from, to, ...limit };
      const move = moving.client.move.bind(moving.client);
      const steps = vi.spyOn(moving.client, 'move').mockImplementation(async (request) => {
        const step = await move(request);
        movedSteps += Number(step?.isMoved);
        if (random.below(4) === 0) throw new Error('killed');
        return step;
      });
      await moving.apply(edit).catch((error) => expect(error.message).toBe('killed'));
      steps.mockRestore();
      if (random.below(2) === 0) await moving.restart();
      await both((store) => store.apply(edit).then(store.rollUp));
      for (const statement of CONTENTS) {
        const [moved, copied] = await both<unknown>(({ client }) =>
          client[statement.startsWith('SHOW') ? 'query' : 'readExact'](statement),
        );
        expect(moved, `round ${round}: ${statement}`).toEqual(copied);
      }
    }
    expect(movedSteps).toBeGreaterThan(0);
  },
);

it("keeps three readings of one timestamp, and those of a user's own policy", async () => {
  const { client, apply } = await historyStore();
  await client.query('CREATE RETENTION POLICY own ON lattice DURATION INF REPLICATION 1');
  const points = NAMES.map((name, t) => point(name, 0, { t }));
  // The second pass writes the same readings under their old device names again, as a late backlog would. Merging again must not duplicate
  // them.
  for (let pass = 0; pass < 2; pass++) {
    for (const policy of ['autogen', 'own']) await client.writeTo(points, { policy });
    for (const from of NAMES.slice(1)) await apply({ kind: 'merge', from, to: 'a' });
    for (const policy of ['autogen', 'own']) {
      const [found] = await client.query(`SELECT t FROM ${policy}.reading WHERE device = 'a'`);
      expect(found?.values.map(([, t]) => t)).toEqual([0, 1, 2]);
    }
  }
});
