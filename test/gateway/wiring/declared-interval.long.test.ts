import { expect, it } from 'vitest';
import { startSite } from '../../support/in-process/index.ts';

it("keeps a Shelly's wake-up period through other messages, a rename and a restart, but not a replacement", async () => {
  const { node, clock } = await startSite();
  const publish = async (topic: string, payload: object) => {
    await node.cli(`pub ${topic}`, JSON.stringify(payload));
    await clock.advance(10_000, { stepMs: 1_000 });
  };
  const notify = (sys: object) =>
    publish('shellyht/events/rpc', { method: 'NotifyFullStatus', params: { sys, 'temperature:0': { id: 0, tC: 4 } } });
  const metaOf = async (device: string) => (await node.json(`device show ${device}`)).meta;

  await publish('mesh/v1/home/shellyht/meta', { name: 'shellyht', area: 'Cellar' });
  await notify({ wakeup_period: 21_600 });
  expect((await node.json('device show shellyht')).silence).toMatchObject({ source: 'declared', limitMs: 75_600_000 });
  for (const period of [undefined, 0, -1, '60', null, 1e12]) await notify({ wakeup_period: period });
  expect(await metaOf('shellyht')).toMatchObject({ area: 'Cellar', reportIntervalMs: 21_600_000 });
  // It has now reported far more often than it declares, so it gets only 1.5 periods.
  expect((await node.json('device show shellyht')).silence).toMatchObject({ source: 'declared', limitMs: 32_400_000 });
  await notify({ wakeup_period: 7_200 });
  expect((await node.json('device show shellyht')).silence).toMatchObject({ source: 'declared', limitMs: 12_600_000 });

  // On USB power, the sensor wakes more often.
  await publish('shellyht/status/sys', { uptime: 1, wakeup_period: 600 });
  await node.cli('device rename shellyht fridge --yes');
  await node.interrupt();
  await node.up();
  expect(await metaOf('fridge')).toMatchObject({ name: 'fridge', reportIntervalMs: 600_000 });

  await publish('mesh/v1/home/next/state', { temperature: 4 });
  await node.cli('device merge fridge next --keep old --yes');
  expect((await metaOf('fridge'))?.reportIntervalMs).toBeUndefined();
  await publish('mesh/v1/home/next/meta', { name: 'Fridge', reportIntervalMs: 900_000 });
  expect(await metaOf('fridge')).toMatchObject({ reportIntervalMs: 900_000 });
});
