import { describe, expect, it, onTestFinished } from 'vitest';
import { z } from 'zod';
import type { Accounts } from '../../../../cli/commands/grafana/accounts.ts';
import { GrafanaApi } from '../../../../cli/commands/grafana/api.ts';
import { accessTo } from '../../../../cli/commands/grafana/data-source.ts';
import { pushDataSource } from '../../../../cli/commands/grafana/push-data-source.ts';
import type { Endpoints } from '../../../../core/site/local-mesh/index.ts';
import { storeUrlsOf } from '../../../../dashboards/grafana/setup.ts';
import { MockGrafana, TOKENS } from './mock-grafana.ts';

const pem = (body: string): string => `-----BEGIN CERTIFICATE-----\n${body}\n-----END CERTIFICATE-----\n`;
const site = (store: object, more: object = {}): Endpoints =>
  ({
    store: { db: 'lattice', ...store },
    deviceHosts: ['127.0.0.1'],
    ca: pem('SITE') + pem('OWN'),
    ...more,
  }) as Endpoints;
const OPEN = { deviceHosts: ['192.0.2.5'] };
const NO_ACCOUNTS: Accounts = { isSuitable: () => false, next: () => undefined, save: async () => {} };

async function mock(): Promise<MockGrafana> {
  const grafana = await MockGrafana.start();
  onTestFinished(() => grafana.stop());
  return grafana;
}

describe("the store's address", () => {
  it.each([
    [site({ url: 'http://127.0.0.1:8086' }), 'http://127.0.0.1:8086'],
    [site({ url: 'https://127.0.0.1:8086' }, OPEN), 'https://192.0.2.5:8086'],
    [site({ url: 'http://127.0.0.1:8086' }, { deviceHosts: ['2001:db8::5'] }), 'http://[2001:db8::5]:8086'],
    [site({ url: 'http://127.0.0.1:8428/', driver: 'victoriametrics' }, OPEN), 'http://127.0.0.1:8428'],
    [
      site({ url: 'http://in.test', queryUrl: 'http://out.test/select/0/prometheus', driver: 'victoriametrics' }),
      'http://out.test/select/0/prometheus',
    ],
  ])('is the one that works from the most places (%#)', (endpoints, url) => {
    expect(storeUrlsOf(endpoints)[0]).toBe(url);
  });

  it('comes with the CA that signs it', () => {
    const embedded = site({ url: 'https://127.0.0.1:8086' }, OPEN);
    expect(accessTo(embedded, 'https://192.0.2.5:8086', undefined)).toMatchObject({
      ca: embedded.ca,
      serverName: undefined,
    });
    expect(accessTo(embedded, 'https://alias.test:8086', undefined).serverName).toBe('localhost');
    expect(accessTo(embedded, 'https://proxy.test', 'system').ca).toBeUndefined();
    expect(accessTo(site({ url: 'https://db.test', driver: 'influx' }), 'https://db.test', undefined).ca).toBe(
      pem('OWN'),
    );
  });

  it('is not guessed for a loopback store and a Grafana elsewhere', async () => {
    const grafana = {
      url: 'https://grafana.test',
      get: async () => [],
      find: async () => undefined,
    } as unknown as GrafanaApi;
    const push = { grafana, endpoints: site({ url: 'http://127.0.0.1:8086' }), accounts: NO_ACCOUNTS };
    await expect(pushDataSource({ ...push, options: { data: '', json: false } })).rejects.toMatchObject({
      code: 'GRAFANA_NO_STORE',
      message: expect.stringContaining('--store-url'),
    });
  });

  it('is remembered when given, until the site changes its engine', async () => {
    const grafana = new GrafanaApi((await mock()).url, TOKENS.admin);
    const push = (store: object, more: object = {}) =>
      pushDataSource({
        grafana,
        endpoints: site(store),
        accounts: NO_ACCOUNTS,
        options: { data: '', json: false, ...more },
      });
    const embedded = { url: 'http://127.0.0.1:8086' };
    await push(embedded, { storeUrl: 'https://alias.test/', storeCa: 'system' });
    expect(await push(embedded)).toMatchObject({ url: 'https://alias.test', change: 'unchanged' });
    expect(await push({ url: 'http://db.test', driver: 'influx' })).toMatchObject({
      url: 'http://db.test',
      previousUrl: 'https://alias.test',
    });
  });
});

describe("Grafana's address and token", () => {
  it.each([
    ['', TOKENS.admin, 'GRAFANA_UNREACHABLE', 'no JSON'],
    ['/grafana/d/lattice-fleet', TOKENS.admin, 'GRAFANA_UNREACHABLE', 'no JSON'],
    ['/moved', TOKENS.admin, 'GRAFANA_UNREACHABLE', 'redirects to http://127.0.0.1'],
    ['/grafana/', 'expired', 'GRAFANA_AUTH', 'Invalid API key'],
  ])('%s with %s is %s', async (path, token, code, message) => {
    const api = new GrafanaApi(new URL((await mock()).url).origin + path, token);
    await expect(api.get('/api/datasources', z.array(z.unknown()))).rejects.toMatchObject({
      code,
      message: expect.stringContaining(message),
    });
  });

  it.each([
    ['grafana.test:3000', 'secret'],
    ['http://admin:secret@grafana.test', 'token'],
    ['http://grafana.test', 'secret\nx'],
    ['http://grafana.test', ''],
  ])('%j and %j are refused without repeating a secret', (url, token) => {
    expect(() => new GrafanaApi(url, token)).toThrow(
      expect.objectContaining({ code: 'USAGE', message: expect.not.stringContaining('secret') }),
    );
  });
});
