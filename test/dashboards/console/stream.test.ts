import { get, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { pino } from 'pino';
import { expect, it, onTestFinished } from 'vitest';
import { consoleRefusals } from '../../../cli/clients/limited-queries.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import { type ViewSources, Views } from '../../../dashboards/console/feed/views.ts';
import type { User } from '../../../dashboards/console/http/login.ts';
import { type ConsoleServerOptions, consoleServer } from '../../../dashboards/console/http/server.ts';
import { STREAMS_MAX } from '../../../dashboards/console/http/stream.ts';
import { MeshModel } from '../../../dashboards/console/model/mesh-model.ts';
import { eventually } from '../../support/eventually.ts';

it('holds no slot for pages that closed before their stream began, and counts refused ones', async () => {
  // Simulates a slow password check.
  const checked = Promise.withResolvers<User>();
  let waiting = 0;
  const userOf = (): Promise<User> => {
    waiting++;
    return checked.promise;
  };
  const model = new MeshModel({ site: 'home', brokers: [], gateways: [], storeAddress: '' });
  const [demand, trends] = [{ use: async () => {} }, { load: async () => {} }];
  const gateways = { read: async () => ({ total: 0, devices: [] }) };
  const sources = { model, gateways, demands: { status: demand, readings: demand }, trends, clock: systemClock };
  const { app } = consoleServer({
    settings: { refresh: async () => {} },
    poller: { refresh: async () => {} },
    views: new Views(sources as ViewSources),
    site: 'home',
    names: [],
    clock: systemClock,
    log: pino({ level: 'silent' }),
    model,
    login: { userOf },
  } as unknown as ConsoleServerOptions);
  onTestFinished(() => app.close());
  await app.listen({ host: '127.0.0.1', port: 0 });
  const url = `http://127.0.0.1:${(app.server.address() as AddressInfo).port}/api/stream`;

  const gone = Array.from({ length: STREAMS_MAX }, () => get(url, { agent: false }).on('error', () => {}));
  await eventually(() => expect(waiting).toBe(STREAMS_MAX));
  for (const request of gone) request.destroy();
  await eventually(async () => {
    const open = await new Promise((resolve) => app.server.getConnections((_error, count) => resolve(count)));
    expect(open).toBe(0);
  });
  checked.resolve({ username: 'ann', role: 'reader' });

  const answer = await new Promise<IncomingMessage>((resolve, reject) => {
    get(url, { agent: false }, resolve).on('error', reject);
  });
  expect(answer.statusCode).toBe(200);
  const more = await Promise.all(Array.from({ length: STREAMS_MAX }, () => fetch(url)));
  expect([await consoleRefusals(url), more.filter(({ ok }) => !ok).length]).toEqual([1, 1]);

  // Without a heartbeat, the page of an idle site would fall back to polling.
  const chunks: Buffer[] = [];
  answer.on('data', (chunk) => chunks.push(chunk));
  await eventually(() => expect(chunks.join('')).toMatch(/event: alive\ndata: \{"atMs":\d+\}\n\n/));
  answer.destroy();
});
