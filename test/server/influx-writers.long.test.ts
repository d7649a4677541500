import { gzipSync } from 'node:zlib';
import { expect, it, onTestFinished } from 'vitest';
import { basicAuthHeader } from '../../core/auth/index.ts';
import { queryStore } from '../../core/site/local-mesh/store-query.ts';
import { eventually } from '../support/eventually.ts';
import { startSite } from '../support/in-process/index.ts';
import { sweep } from '../support/tier.ts';
import { WebhookReceiver } from '../support/webhook.ts';

it.each(sweep([1], [1, 3]))('stores and watches what InfluxDB clients write, on %i nodes', async (nodes) => {
  const { node, clock } = await startSite({ nodes });
  const phone = await WebhookReceiver.start();
  onTestFinished(() => phone.stop());
  const { urls, token } = await node.json('device add flows --kind influxdb');
  const logger = await node.json('device add logger --kind http');
  await expect(node.cli('device add flows.cellar')).rejects.toThrow('could write as');
  await node.cli(`alert add warm --when temperature>8 --webhook ${phone.url}`);
  const post = async (path: string, body: string | Buffer, headers: object = { authorization: `Token ${token}` }) =>
    (await fetch(urls.at(-1) + path, { method: 'POST', body, headers } as RequestInit)).status;
  const expectStored = (device: string, field: string, values: number[]) =>
    eventually(async () => {
      const [series] = await queryStore(node.endpoints, `SELECT "${field}" FROM reading WHERE device = '${device}'`);
      expect(series?.values.map(([, value]) => value)).toEqual(values);
    });

  await eventually(async () =>
    expect(await post(`/write?db=x&u=logger&p=${logger.token}`, 'air,room=a t=1', {})).toBe(204),
  );
  await expectStored('logger', 'air.a.t', [1]);
  expect(await post('/api/v2/write?bucket=x', '')).toBe(204);
  expect(await post('/write', 'a t=1', {})).toBe(401);
  expect(await post('/query', 'q=CREATE+DATABASE+"telegraf"')).toBe(200);
  expect(await post('/query', 'q=SELECT+*+FROM+reading')).toBe(403);
  expect((await fetch(`${urls[0]}/ping`, { method: 'HEAD' })).status).toBe(204);

  // A retry, and then another field with the same timestamp.
  const nowS = Math.floor(clock.wallMs() / 1_000);
  for (const field of ['humidity=40', 'humidity=40', 'temperature=9']) {
    const headers = { authorization: basicAuthHeader('flows', token), 'content-encoding': 'gzip' };
    expect(await post('/write?precision=s', gzipSync(`air,room=cellar ${field} ${nowS}`), headers)).toBe(204);
  }
  await eventually(() => expect(phone.notifications).toMatchObject([{ device: 'flows.cellar', state: 'firing' }]));
  await expectStored('flows.cellar', 'temperature', [9]);
  await expectStored('flows.cellar', 'humidity', [40]);
  expect(await node.cli('alert list')).not.toContain('nothing to watch');
  for (const at of [1, 1, 2]) await post('/write?db=rtl_433', `Probe,id=7 rain_mm=${at} ${nowS - 9 + at}`);
  await expectStored('flows.Probe.7', 'rain', [1, 2]);

  expect(await post('/write', 'a t=nan\nreading,device=logger,site=home level=2')).toBe(400);
  await expectStored('flows.logger', 'level', [2]);
  const levels = Array.from({ length: sweep(200, 5_000) }, (_, at) => at);
  expect(await post('/write', levels.map((at) => `tank level=${at} ${nowS - 5_000 + at}`).join('\n'))).toBe(204);
  await expectStored('flows.tank', 'level', levels);

  const direct = await fetch(`${node.endpoints.store.url}/query?q=SHOW+DATABASES&u=flows&p=${token}`);
  expect([direct.status, await direct.text()]).toEqual([401, expect.stringContaining('MQTT port')]);
  const { password } = await node.json('device add plain');
  for (const url of [node.endpoints.store.url, urls[0]]) {
    const refused = await fetch(`${url}/write?db=lattice&u=plain&p=${password}`, { method: 'POST', body: 'a t=1' });
    expect([refused.status, await refused.text()]).toEqual([401, expect.stringContaining('--kind influxdb')]);
  }
  await node.cli('device rotate flows');
  await eventually(async () => expect(await post('/write', '')).toBe(401));
});

it("says that an operator's direct write to the store is not watched", async () => {
  const { node } = await startSite();
  const { store, site, username, password } = node.endpoints;
  const headers = { authorization: basicAuthHeader(username, password) };
  await node.cli(`pub mesh/v1/${site}/hall/state {"temperature":4}`);
  await eventually(async () =>
    expect(await queryStore(node.endpoints, 'SELECT temperature FROM reading')).toHaveLength(1),
  );
  await eventually(async () => expect(await node.cli('device show hall')).not.toContain('No alert watches'));
  const body = ['cellar', 'hall'].map((device) => `reading,device=${device},site=${site} temperature=9`).join('\n');
  await eventually(async () =>
    expect((await fetch(`${store.url}/write?db=${store.db}`, { method: 'POST', headers, body })).status).toBe(204),
  );
  expect(await node.cli('device list')).toMatch(/cellar .*not watched/);
  for (const device of ['cellar', 'hall']) {
    expect(await node.cli(`device show ${device}`)).toContain('No alert watches');
    await node.cli(`alert add ${device} --when temperature>8 --device ${device}`);
  }
  expect(await node.cli('alert list')).toMatch(/^cellar .* nothing to watch .*\nhall .* ok /m);
});
