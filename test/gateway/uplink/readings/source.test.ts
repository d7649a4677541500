import { expect, it } from 'vitest';
import { SECTION } from '../../../../core/hub/sections.ts';
import { uplink } from '../../../../gateway/features/uplink.ts';
import { readingsReceivers } from '../../../../gateway/hub/readings/receiver.ts';
import { type ReadingsSource, readingsSources } from '../../../../gateway/uplink/readings/source.ts';
import { connect } from '../../../broker/support/harness.ts';
import { startHub, startSite } from '../../../support/hub.ts';
import { embeddedStore } from '../../pipeline/retime/site.ts';

const PATIENT = { timeout: 60_000 };

it("stores a site's readings under its name, while the site's own store is down", async () => {
  const { target, client } = await embeddedStore();
  const hub = await startHub({ receivers: [readingsReceivers], config: { store: target } });
  const shop = await startSite(hub, 'shop', { sources: [readingsSources] });
  const { mqtt } = await connect(shop.broker.port);
  await mqtt.publishAsync('mesh/v1/home/pump/state', '{"level":1.5,"mode":"eco","seq":1,"boot":"a"}', { qos: 1 });
  await mqtt.publishAsync('mesh/v1/barn/pump/state', '{"level":2}', { qos: 1 });
  const counts = () => shop.site.features.get(uplink)?.current?.source<ReadingsSource>(SECTION.live)?.counts();
  await expect.poll(counts, PATIENT).toEqual({ sent: 2, stored: 2, rejected: 0, backlog: 0, missed: 0 });
  const series = await client.query('SELECT level, mode_text, seq FROM reading GROUP BY *');
  expect(series.map(({ tags, values }) => [tags, values[0]?.slice(1)])).toEqual([
    [{ site: 'shop', device: 'barn..pump' }, [2, null, null]],
    [{ site: 'shop', device: 'pump' }, [1.5, 'eco', 1]],
  ]);
});
