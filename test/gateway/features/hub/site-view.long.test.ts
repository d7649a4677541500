import { expect, it, vi } from 'vitest';
import { systemClock } from '../../../../core/base/time/index.ts';
import { reportFileName, reportHtml } from '../../../../core/history/report/index.ts';
import { HubClient } from '../../../../core/hub/client.ts';
import { SECTION } from '../../../../core/hub/sections.ts';
import { LAST_KEY } from '../../../../core/hub/state.ts';
import { credentialOf, parseToken } from '../../../../core/hub/token.ts';
import { withClaims } from '../../../../device-sim/sites/claims.ts';
import { siteViewOf } from '../../../../gateway/features/export/site-view.ts';
import { reportOf } from '../../../../gateway/features/reports/report.ts';
import { cleanup, SITE } from '../../../broker/support/harness.ts';
import { PASSWORD, startEmbedded, USERNAME } from '../../../store/servers.ts';
import { eventually } from '../../../support/eventually.ts';
import { startHub } from '../../../support/hub.ts';
import { OPERATOR } from '../../lone-gateway.ts';

const START_MS = new Date(Date.now() - 3 * 86_400_000).setUTCHours(1, 0, 0, 0);
const problems = ['The site and its hub have different readings in <b>Dairy', 'n2 is down.'];
const ABOUT = { version: '1', timeZone: 'Asia/Tokyo', heartbeatMs: 3_600_000, nodes: [], problems };
const ROOM = {
  state: 'online',
  staleAfterMs: 60_000,
  label: '<b>Dairy</b>',
  types: { temperature: 'number', energy: 'number', tap: 'number' },
  units: { tap: 'L' },
  kinds: { tap: 'total' },
};

it('keeps the figures of a hub and of a site with the same device name apart', async () => {
  const server = await startEmbedded();
  cleanup(() => server.stop());
  const hub = await startHub({ config: { store: { url: server.url, username: USERNAME, password: PASSWORD } } });
  const { store, features } = hub.site;
  await store.ensureDatabase();
  for (const [site, step] of Object.entries({ [SITE]: 1, shop: 3 })) {
    const points = Array.from({ length: 11 }, (_, at) => ({
      measurement: 'reading',
      tags: { site, device: 'room' },
      fields: { temperature: step, energy: 100 + at * step, tap: 50 + 2 * at },
      timeNs: BigInt(START_MS + at * 600_000) * 1_000_000n,
    }));
    await store.write(points);
  }
  async function consumption(site?: string, metric?: string[]) {
    const authorization = `Basic ${btoa(`${OPERATOR.username}:${OPERATOR.password}`)}`;
    const response = await fetch(`${hub.url}/data/export`, {
      method: 'POST',
      headers: { authorization, 'content-type': 'application/json' },
      body: JSON.stringify({ site, metric, every: '1d', onlyCounters: true }),
    });
    const events = (await response.text())
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line));
    const amounts = events.flatMap(({ rows = [] }) => rows).map((row) => `${row[7]} ${row[8]}`);
    return Object.assign({ amounts }, ...events);
  }
  expect(await consumption('shop')).toMatchObject({ code: 'SITE_NOT_FOUND' });
  const credential = credentialOf(parseToken(await hub.invite('shop')), 'key');
  const client = new HubClient(credential, { node: 'n1', clock: systemClock });
  cleanup(async () => client.close());
  await client.enrol();
  expect(await consumption('shop')).toMatchObject({ code: 'SETTINGS_NOT_LOADED' });
  const state = {
    set: Object.entries({ about: ABOUT, 'device/room': ROOM }),
    range: ['', LAST_KEY],
    figures: { backlog: 7 },
  };
  await withClaims(client, credential.id, 1_000).send([
    { kind: SECTION.state, body: Buffer.from(JSON.stringify(state)) },
  ]);

  expect(await consumption()).toMatchObject({ amounts: ['10 kWh'], warnings: [] });
  expect(await consumption('shop')).toMatchObject({
    amounts: ['30 kWh', '20 L'],
    timeZone: 'Asia/Tokyo',
    warnings: ['shop has yet to send 7 readings.', problems[0]],
  });
  expect(JSON.stringify(await consumption('shop', ['gas']))).toMatch(/No stored counter.*shop has yet to send 7/);

  const checks = [{ inputs: [{ metric: 'temperature' }], operator: '>', limit: 2 }];
  const rules = [
    { name: 'warm', fromMs: 0, toMs: 9e12, selector: { devices: ['*'], exclude: [], locations: [] }, checks },
  ];
  vi.spyOn(features.get('alerts')!, 'past').mockResolvedValue({
    rules,
    places: [],
    silences: [],
    unknown: [],
  } as never);
  const request = { device: 'room', metric: 'temperature', month: new Date(START_MS).toISOString().slice(0, 7) };
  const [own, remote] = [await reportOf(hub.site, request), await reportOf(hub.site, { ...request, site: 'shop' })];
  expect(own).toMatchObject({ label: 'room', sections: [{ limits: [{ rule: 'warm', count: 0 }] }] });
  expect(remote).toMatchObject({ label: ROOM.label, sections: [{ limits: [], bands: [{ min: 3 }, { min: 3 }] }] });
  expect(reportHtml(remote)).not.toMatch(/None recorded|<b>Dairy/);
  expect(remote.warnings).toContainEqual(expect.stringContaining('shop has not sent its alert events'));
  expect(reportFileName(remote)).toBe(`shop-room-${request.month}.html`);

  const view = (sites: string[]) => siteViewOf(hub.site, 'shop', { devices: ['*'], locations: [], sites }, () => false);
  await expect(view(['barn'])).rejects.toMatchObject({ code: 'SITE_NOT_FOUND' });
  expect((await view(['sh*'])).sees).toBeUndefined();

  const stored = async (query: string) => (await store.query(query)).map(({ values }) => values[0]?.[1]);
  await eventually(async () => {
    expect(await stored(`SELECT last(list_label) FROM lattice_sensors WHERE site = 'shop'`)).toEqual([ROOM.label]);
    const sums = `SELECT sum(amount) FROM "1h".lattice_consumption WHERE site = 'shop' GROUP BY metric`;
    expect(await stored(sums)).toEqual([30, 20]);
  });
});
