import { expect, it } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { ALL_TIME } from '../../../../core/history/index.ts';
import { clampOf, SAMPLINGS } from '../../../core/history/consumption/powers.ts';
import { HOUR_MS } from '../../../core/history/consumption/site.ts';
import { PASSWORD, startEmbedded, startInfluxd, USERNAME } from '../../../store/servers.ts';
import { describeWithPeers } from '../../../support/peers.ts';
import { SEED } from '../../../support/seed.ts';
import { sweep } from '../../../support/tier.ts';
import { LOGIN, siteOn } from './site.ts';

const DAYS = sweep(5, 40);

it.each([true, false])(
  `stores the energy of powers through late readings, deletions and expiry (watched: %s, seed ${SEED})`,
  async (isWatched) => {
    const [site, random] = [await siteOn(await startEmbedded(), LOGIN, 'UTC'), seededRandom(SEED)];
    if (!isWatched) site.hooks.wrap = (target) => ({ ...target, watcher: undefined });
    const clamps = SAMPLINGS.slice(sweep(2, 0)).map((sampling, at) => {
      const clamp = clampOf(SEED + at, sampling, DAYS);
      const left = [...clamp.readings];
      return { ...clamp, device: `m${at}`, left, late: left.splice(random.below(left.length / 4), left.length / 3) };
    });
    for (const action of ['live', 'live', 'late', 'delete', 'live', 'all']) {
      for (const { device, readings, left, late } of clamps) {
        const fromMs = site.startMs + random.below(DAYS * 12) * HOUR_MS;
        if (action === 'delete')
          await site.store.query(
            `DELETE FROM reading WHERE device = '${device}' AND time >= ${fromMs}ms AND time < ${fromMs + 50 * HOUR_MS}ms`,
          );
        else await site.write(device, 'power', { late, all: readings }[action] ?? left.splice(0, left.length / 2));
      }
      if (isWatched) await site.checkReader('1h', `before ${action}`);
      await site.run();
      await site.check(action);
      if (isWatched) await site.checkReader('1d', action);
    }
    const expectTruth = async () => {
      for (const { device, days, gapErrorKwh } of clamps) {
        const rows = await site.rowsOf({ every: '1d', device: [device] }, true);
        for (const [at, { imported, exported, hasGap }] of days.entries())
          expect(Math.abs(Number(rows[at]?.[7]) - imported + exported)).toBeLessThan(hasGap ? gapErrorKwh : 1e-6);
      }
    };
    await expectTruth();
    await site.rollUp();
    await site.store.query('ALTER RETENTION POLICY autogen ON lattice DURATION 1d');
    await site.rollUp();
    expect(await site.store.query('SELECT count(*) FROM reading')).toEqual([]);
    await site.run();
    await expectTruth();
    site.roles.clear();
    await site.run();
    expect((await site.stored()).size).toBe(0);
    site.roles.add('power');
    await site.run();
    await site.check('with the role again');
    await expectTruth();
  },
);

it('stores the export of a power at the hub of a reinstalled site', async () => {
  const site = await siteOn(await startEmbedded(), LOGIN, 'UTC');
  await site.write('clamp', 'power', clampOf(SEED, 'on change', 2).readings);
  const facts = { unit: 'W', kind: 'measurement', isGuess: true } as const;
  await site.run(site.newJob(() => [{ ...ALL_TIME, timeZone: 'UTC', facts, calibrations: [] }]));
  await site.check('one era');
});

describeWithPeers(`the energy of a power in InfluxDB (seed ${SEED})`, ['influxd'], () => {
  it('is stored, after late readings too', async () => {
    const site = await siteOn(
      await startInfluxd(),
      { driver: 'influx', username: USERNAME, password: PASSWORD },
      'UTC',
    );
    const { readings, days } = clampOf(SEED, 'irregular', 4);
    for (const part of [readings.slice(900), readings.slice(0, 900)]) {
      await site.write('clamp', 'power', part);
      await site.run();
      await site.check(`${part.length} readings`);
    }
    expect((await site.stored()).get(`clamp kWh ${site.startMs} exported`)).toBeCloseTo(days[0]!.exported, 5);
  });
});
