import { expect, it, vi } from 'vitest';
import { hubLines } from '../../../../../cli/views/status-lines.ts';
import { withoutUrls } from '../../../../../core/base/errors/index.ts';
import type { Operation } from '../../../../../core/clients/gateway-client/index.ts';
import { ALERTS } from '../../../../../core/operations/alerts.ts';
import { DEVICES } from '../../../../../core/operations/devices.ts';
import { EDITS } from '../../../../../core/operations/edits.ts';
import { GATEWAY } from '../../../../../core/operations/gateway.ts';
import { HUB } from '../../../../../core/operations/hub.ts';
import { HUB_HISTORY } from '../../../../../core/operations/hub-history.ts';
import { SITES } from '../../../../../core/operations/sites.ts';
import { siteViewOf } from '../../../../../gateway/features/export/site-view.ts';
import { Outbox } from '../../../../../gateway/features/uplink/history/outbox.ts';
import { cleanup, connect, credentials, SITE } from '../../../../broker/support/harness.ts';
import { PASSWORD, startEmbedded, USERNAME } from '../../../../store/servers.ts';
import { eventually } from '../../../../support/eventually.ts';
import { startHub, startSite } from '../../../../support/hub.ts';

const ofCold = <Op extends Operation>(op: Op): Op => ({
  ...op,
  path: op.path.replace(':site/:device', `${SITE}/cold`),
});

async function start(intervalMs: number) {
  const server = await startEmbedded();
  cleanup(() => server.stop());
  const on = (database: string) => ({
    config: { store: { url: server.url, database, username: USERNAME, password: PASSWORD }, uplink: { intervalMs } },
  });
  const hub = await startHub(on('hub'));
  const shop = await startSite(hub, 'shop', on('shop'));
  const { mqtt } = await connect(shop.broker.port, credentials('device', 'cold'));
  const send = (kind: string, text: string) => mqtt.publishAsync(`mesh/v1/${SITE}/cold/${kind}`, text, { qos: 1 });
  const shows = (expected: object) =>
    eventually(async () => expect(await hub.call(SITES.get, undefined, 'shop')).toMatchObject(expected));
  await shows({ nodes: [{ version: expect.any(String) }] });
  return { hub, shop, send, shows };
}

it("shows a site's devices and health at the hub, until the site is silent", async () => {
  const { hub, shop, send, shows } = await start(200);
  const metrics = { temperature: 4, door: true, mode: 'eco', battery: 3.1 };
  await send('state', JSON.stringify(metrics));
  await shop.call(ofCold(DEVICES.label), { label: 'Cold room', location: 'Cellar' });
  await shows({
    site: { health: 'ok', sent: 1, stored: 1, backlog: 0 },
    problems: [],
    devices: [{ label: 'Cold room', location: 'Cellar', state: 'online', metrics, units: { battery: '' } }],
  });
  expect(await hub.call(DEVICES.list)).toEqual([]);
  expect(hubLines([await hub.call(GATEWAY.status), await shop.call(GATEWAY.status)]).join()).toMatch(
    /^Sites +1 .*as shop: 0 backlog, 1 sent, 1 stored/,
  );
  await send('availability', 'offline');
  await shows({ site: { health: 'warning', headline: 'Cold room is not reporting.' } });
  await send('availability', 'online');
  await shop.call(ofCold(EDITS.rename), { to: 'cool', dryRun: false });
  await send('state', '{"temperature":null,"door":false}');
  await shows({ devices: [{ device: 'cool', state: 'online', metrics: { temperature: null, door: false } }] });
  await shop.call(HUB.disconnect);
  await shows({ site: { health: 'silent', isStale: true }, devices: [{ state: 'silent' }] });
  await expect(hub.call(SITES.get, undefined, 'barn')).rejects.toMatchObject({ code: 'SITE_NOT_FOUND' });
});

it('sends an alert and its recovery without waiting for the interval', async () => {
  const { shop, send, shows } = await start(60_000);
  await shop.call(ALERTS.add, { name: 'warm', when: 'temperature > 8' });
  await send('state', '{"temperature":9.5}');
  await shows({ site: { health: 'alert' }, alerts: [{ device: 'cold', text: expect.stringContaining('9.5 °C') }] });
  await send('state', '{"temperature":3}');
  await shows({ alerts: [] });
});

it('sends the settings of a device that has only history, without counting it as silent', async () => {
  const { hub, shop, shows } = await start(200);
  const setting = { kind: 'amount', unit: 'Wh' } as const;
  await shop.site.state.settings.change([[`${SITE}/bill`, 'energy', setting]]);
  await eventually(async () => expect((await siteViewOf(hub.site, 'shop')).setting('bill', 'energy')).toEqual(setting));
  await shows({ site: { health: 'ok', devices: 0 }, devices: [] });
});

it("warns in the hub's exports until a backfill has ended [full]", async () => {
  const { hub, shop } = await start(200);
  const warns = (texts: unknown[]) =>
    eventually(async () => expect((await siteViewOf(hub.site, 'shop')).warnings).toEqual(texts));
  const held = vi.spyOn(Outbox.prototype, 'take').mockReturnValue(undefined);
  cleanup(() => held.mockRestore());
  await shop.call(HUB_HISTORY.backfill, {});
  await warns([expect.stringContaining('earlier readings')]);
  held.mockRestore();
  await warns([]);
});

it('removes URLs from problems', () =>
  expect(withoutUrls('meter: http://ann:secret@meter/x?key=1 failed.')).toBe('meter: (URL) failed.'));
