import { expect, it } from 'vitest';
import { HOUR_MS } from '../../../../core/base/time/units.ts';
import { connect } from '../../../server/served-node.ts';
import { eventually } from '../../../support/eventually.ts';
import { startSite } from '../../../support/in-process/index.ts';
import { ask, sendLines } from '../../servers.ts';

it("lets no sensor beyond a user's scope split a series, change a share or shorten a range", async () => {
  const { node, clock } = await startSite({ at: '2054-03-31T12:00Z' });
  const [{ url, db }, startMs] = [node.endpoints.store, Date.UTC(2054, 2, 31)];
  const login = ({ username = '', password = '' }) => ({ authorization: `Basic ${btoa(`${username}:${password}`)}` });
  const client = await connect(node, node.endpoints);
  for (const [device, reading] of [
    ['fridge', { ts: startMs, temperature: 4, contact: true }],
    ['fridge', { ts: startMs + HOUR_MS, contact: false }],
    ['vault', { ts: startMs, humidity: 80, contact: true }],
  ] as const)
    await client.publishAsync(`mesh/v1/home/${device}/state`, JSON.stringify(reading), { qos: 1 });
  await client.endAsync();
  await eventually(() => node.cli('device set fridge --location Shop'));
  const [owner, clerk] = [login(node.endpoints), login(await node.json('user add clerk --location Shop'))];
  const run = async (user: typeof owner, q: string) =>
    JSON.parse((await ask(url, { db, q, epoch: 'ms' }, 'POST', user)).text).results[0];

  const share = `SELECT mean(value) FROM lattice_state WHERE time < ${startMs}ms + 4h`;
  await eventually(async () => {
    await clock.advance(10_000, { stepMs: 1_000 });
    expect((await run(owner, share)).series[0].values).toEqual([[0, 0.625]]);
    expect((await run(clerk, share)).series[0].values).toEqual([[0, 0.25]]);
  });

  // An hour of which only the rollup remains.
  await run(owner, `CREATE RETENTION POLICY "1h" ON ${db} DURATION INF REPLICATION 1`);
  const rollup = `reading,site=home,device=vault humidity_count=1i ${startMs - 48 * HOUR_MS}`;
  expect(await sendLines(url, db, rollup, owner, { precision: 'ms', rp: '1h' })).toEqual({ status: 204, text: '' });
  const median = "SELECT median(value) FROM lattice_value WHERE kind = 'number'";
  expect(await run(owner, median)).toMatchObject({
    series: [{ tags: { unit: '%' } }, { tags: { unit: '°C' } }],
    messages: [{ text: 'no result before 2054-03-29T01:00:00Z: readings have expired' }],
  });
  expect(await run(clerk, median)).toEqual({
    statement_id: 0,
    series: [{ name: 'lattice_value', columns: ['time', 'median'], values: [[0, 4]] }],
  });
});
