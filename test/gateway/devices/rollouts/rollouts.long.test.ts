import { expect, it } from 'vitest';
import { eventually } from '../../../support/eventually.ts';
import { useFastClock } from '../../../support/fast-clock.ts';
import { sweep } from '../../../support/tier.ts';
import { UpdatingSite } from './updating-site.ts';

useFastClock();

/** The health gate that a new release must pass. */
const GATE = { stayMs: 500, withinMs: 30_000 };
const DEVICES = sweep(80, 200);

it('brings a release to a fleet in waves, although the leader is lost, and halts the next one at the canary', async () => {
  const site = await UpdatingSite.start();
  await site.fleet(DEVICES, { ...GATE, faults: [{ version: 2, kind: 'crash' }] });
  await site.put(1);
  const { id } = await site.begin({ waves: [{ count: 2 }, { share: 0.25 }] });
  await eventually(async () => expect((await site.rollout(id)).wave).toBeGreaterThanOrEqual(2), undefined, 250);
  await site.stop(await site.leader());
  const done = await site.ended(id);
  expect(done).toMatchObject({ phase: 'done', failures: [] });
  // The counts come from this gateway's replica of the shared state, which can trail the leader's.
  await eventually(async () =>
    expect((await site.rollout(id)).waves.map(({ devices, updated }) => [devices, updated])).toEqual([
      [2, 2],
      [DEVICES / 4 - 2, DEVICES / 4 - 2],
      [DEVICES * 0.75, DEVICES * 0.75],
    ]),
  );

  await site.put(2);
  const next = await site.begin({ waves: [{ count: 2 }] });
  const { phase, waves, reason, failures } = await site.ended(next.id);
  expect(phase).toBe('halted');
  expect(waves[1]).toMatchObject({ devices: DEVICES - 2, updated: 0, failed: 0 });
  expect(reason).toContain('devices failed');
  expect(failures[0]?.reason).toContain('UPDATE_UNHEALTHY The release was started 3 times and never became healthy.');
});
