import { Readable } from 'node:stream';
import { expect, it } from 'vitest';
import { Summary } from '../../../server/backup/summary.ts';

it('reports the saved retention of an external store', async () => {
  const records = [
    { type: 'site', externalStore: 'InfluxDB' },
    { type: 'key', key: 'lattice/site/values/retentionDays', value: '30' },
  ];
  const summary = new Summary();
  await Readable.from(summary.track(Readable.from(records))).toArray();
  expect(summary.retentionDays).toBe(30);
});

it.each([
  [0, undefined],
  [30 * 86_400, 30],
])("reports the readings' retention of %d s, and not another database's", async (durationS, retentionDays) => {
  const database = (durationS: number, text: string) => [
    { type: 'database', policies: [{ name: 'autogen', isDefault: true, durationS }] },
    { type: 'points', policy: 'autogen', text },
  ];
  const records = [...database(3_600, 'note n=1'), ...database(durationS, 'reading,device=a t=1')];
  const summary = new Summary();
  await Readable.from(summary.track(Readable.from(records))).toArray();
  expect(summary).toMatchObject({ readings: 1, retentionDays });
});
