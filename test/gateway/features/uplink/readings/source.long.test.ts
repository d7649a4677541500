import { expect, it, onTestFinished } from 'vitest';
import { SECTION } from '../../../../../core/hub/sections.ts';
import { DELIVERY } from '../../../../../core/operations/delivery.ts';
import { type ReadingsSource, readingsSources } from '../../../../../gateway/features/uplink/readings/source.ts';
import { lateFromMs, noteLateWrite } from '../../../../../gateway/wiring/late-writes.ts';
import { connect } from '../../../../broker/support/harness.ts';
import { freePort } from '../../../../support/free-port.ts';
import { startHub, startSite } from '../../../../support/hub.ts';
import { TestDisk } from '../../../../support/in-process/disk.ts';
import { embeddedStore } from '../../../pipeline/retime/site.ts';

const DAY_MS = 86_400_000;
const PATIENT = { timeout: 60_000 };

it("stores a site's readings under its name, apart from the hub's own", async () => {
  const { target, client } = await embeddedStore();
  const copy = await embeddedStore();
  const offline = { ...target, url: `http://127.0.0.1:${await freePort()}` };
  const hub = await startHub({ config: { store: target, copies: [offline, copy.target] } });
  const shop = await startSite(hub, 'shop', { sources: [readingsSources] });
  const { mqtt } = await connect(shop.broker.port);
  await mqtt.publishAsync('mesh/v1/home/pump/state', '{"level":1.5,"mode":"eco","seq":1,"boot":"a"}', { qos: 1 });
  await mqtt.publishAsync('mesh/v1/barn/pump/state', '{"level":2}', { qos: 1 });
  const counts = () => shop.features.get('uplink')?.current?.source<ReadingsSource>(SECTION.live)?.counts();
  await expect.poll(counts, PATIENT).toEqual({ sent: 2, stored: 2, rejected: 0, backlog: 0, missed: 0 });

  await expect.poll(() => copy.client.query('SELECT level FROM reading GROUP BY *'), PATIENT).toHaveLength(2);

  const local = await connect(hub.broker.port);
  for (const site of ['shop', 'home'])
    await local.mqtt.publishAsync(`mesh/v1/${site}/fan/state`, '{"level":9}', { qos: 1 });
  await expect.poll(() => hub.site.readings.intake.counters.refused, PATIENT).toBe(1);
  await expect.poll(() => hub.call(DELIVERY.storeCount), PATIENT).toMatchObject({ points: 1, numbered: 0 });

  const [grouped, nowMs] = [
    Object.create(hub.site, { config: { value: { ...hub.site.config, store: { group: {} } } } }),
    Date.now(),
  ];
  for (const day of [15_000, 16_000]) noteLateWrite(grouped, day * DAY_MS);
  expect([lateFromMs(grouped, nowMs - 60_000), lateFromMs(grouped, nowMs + DAY_MS)]).toEqual([
    15_000 * DAY_MS,
    Infinity,
  ]);

  const series = await client.query('SELECT level, mode_text, seq FROM reading GROUP BY *');
  expect(series.map(({ tags, values }) => [tags, values[0]?.slice(1)])).toEqual([
    [{ site: 'shop', device: 'barn..pump' }, [2, null, null]],
    [{ site: 'home', device: 'fan' }, [9, null, null]],
    [{ site: 'shop', device: 'pump' }, [1.5, 'eco', 1]],
  ]);
});

it("keeps its readings while the hub's disk is low", async () => {
  const { target, client } = await embeddedStore();
  const hub = await startHub({ config: { store: target } });
  const shop = await startSite(hub, 'shop', { sources: [readingsSources] });
  const disk = new TestDisk(hub.site.config.dataDir);
  onTestFinished(() => disk.detach());
  disk.fill(10_000_000);
  const { mqtt } = await connect(shop.broker.port);
  await mqtt.publishAsync('mesh/v1/home/pump/state', '{"level":2}', { qos: 1 });
  const findings = () => JSON.stringify(hub.site.features.with('findings').map((each) => each.findings()));
  await expect.poll(findings, PATIENT).toContain('The disk of the hub has too little space');
  const stored = () => client.query('SELECT level FROM reading');
  expect(await stored()).toEqual([]);
  disk.repair();
  await expect.poll(stored, PATIENT).toHaveLength(1);
});
