import { request as httpRequest } from 'node:http';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { basicAuthHeader, loginPassword } from '../../../core/auth/index.ts';
import { VirtualClock } from '../../../core/base/time/index.ts';
import { bundleScript } from '../../../dashboards/console/http/assets.ts';
import { isKnownHost, isSameOrigin } from '../../../dashboards/console/http/entry.ts';
import type { MeshDelta, MeshSnapshot } from '../../../dashboards/console/model/types.ts';
import { eventually } from '../../support/eventually.ts';
import {
  ACCESS_TOKEN,
  fleetOf,
  OPERATOR,
  publishReading,
  serveDevices,
  startTestConsole,
  type TestConsole,
} from '../support/fleet.ts';
import { SITE_KEY, startBroker, startGateway, type TestBroker } from '../support/mesh.ts';

/** A port on which nothing listens. */
const NOWHERE = 'http://127.0.0.1:9';

describe('the console over HTTP', () => {
  const authorization = basicAuthHeader(OPERATOR.username, OPERATOR.password);
  const fleet = fleetOf(3);
  let broker: TestBroker;
  let mesh: TestConsole;

  beforeAll(async () => {
    broker = await startBroker('b1');
    mesh = await startTestConsole({ brokers: [broker], storeUrl: NOWHERE });
  });

  afterAll(async () => {
    await mesh?.stop();
    await broker?.kill();
  });

  const get = (path: string, headers: Record<string, string> = {}): Promise<Response> =>
    fetch(`${mesh.url}${path}`, { headers, redirect: 'manual' });
  const post = (path: string, body: Record<string, string>, headers: Record<string, string> = {}): Promise<Response> =>
    fetch(`${mesh.url}${path}`, { method: 'POST', body: new URLSearchParams(body), headers, redirect: 'manual' });

  it('sends unauthenticated clients a 401 in a format they accept', async () => {
    for (const path of ['/api/mesh', '/api/stream', '/api/devices', '/api/history?device=a&metric=b', '/app.js']) {
      const response = await get(path);
      expect([path, response.status, (await response.json()).code]).toEqual([path, 401, 'AUTH_REQUIRED']);
    }
    const page = await get('/', { accept: 'text/html' });
    expect(page.status).toBe(401);
    expect(await page.text()).toContain('name="password"');
    expect((await get('/health')).status).toBe(200);
  });

  it('forbids framing, sniffing and cross-origin content on every response', async () => {
    for (const path of ['/', '/health', '/api/mesh', '/style.css', '/nowhere']) {
      const { headers } = await get(path, { authorization });
      expect(headers.get('content-security-policy')).toContain("default-src 'none'");
      expect(headers.get('content-security-policy')).toContain("frame-ancestors 'none'");
      expect(headers.get('content-security-policy')).not.toContain('unsafe');
      expect(headers.get('x-content-type-options')).toBe('nosniff');
      expect(headers.get('x-frame-options')).toBe('DENY');
    }
  });

  it('opens a session for the token of the login link, and for no other', async () => {
    const wrong = await get(`/?token=${ACCESS_TOKEN}x`, { accept: 'text/html' });
    expect([wrong.status, wrong.headers.get('set-cookie')]).toEqual([401, null]);
    expect(await wrong.text()).toContain('name="password"');
    const right = await get(`/?token=${ACCESS_TOKEN}`);
    expect([right.status, right.headers.get('location')]).toEqual([303, '/']);
    const cookie = right.headers.get('set-cookie') ?? '';
    expect(cookie).toMatch(/; Path=\/; HttpOnly; SameSite=Lax$/);
    const pair = cookie.split(';')[0] as string;
    expect((await get('/api/mesh', { cookie: pair })).status).toBe(200);
    expect((await get('/api/mesh', { cookie: `${pair}x` })).status).toBe(401);
  });

  it('keeps its sessions across a restart', async () => {
    const cookie = (await get(`/?token=${ACCESS_TOKEN}`)).headers.get('set-cookie')?.split(';')[0] as string;
    const second = await startTestConsole({ brokers: [broker], storeUrl: NOWHERE });
    expect((await fetch(`${second.url}/api/mesh`, { headers: { cookie } })).status).toBe(200);
    await second.stop();
    const replaced = await startTestConsole(
      { brokers: [broker], storeUrl: NOWHERE },
      { accessToken: `${ACCESS_TOKEN}1` },
    );
    expect((await fetch(`${replaced.url}/api/mesh`, { headers: { cookie } })).status).toBe(401);
    await replaced.stop();
  });

  it('returns to the page that was asked for after a login, and never to another site', async () => {
    const wanted = '/explore?device=a&metric=b';
    const action = /action="([^"]*)"/.exec(await (await get(wanted, { accept: 'text/html' })).text())?.[1] as string;
    expect((await post(action, OPERATOR)).headers.get('location')).toBe(wanted);
    expect((await get(`/devices/a?token=${ACCESS_TOKEN}`)).headers.get('location')).toBe('/devices/a');
    for (const next of [
      '//other.example/',
      '/\\other.example',
      'https://other.example/',
      '/.//other.example',
      '/api/mesh',
    ]) {
      const response = await post(`/login?${new URLSearchParams({ next })}`, OPERATOR);
      expect([next, response.headers.get('location')]).toEqual([next, '/']);
    }
  });

  it('says that no gateway is available', async () => {
    const response = await get('/api/gateway/status', { authorization });
    expect([response.status, (await response.json()).code]).toEqual([502, 'UNREACHABLE']);
    expect((await get('/api/devices', { authorization })).status).toBe(503);
    const { overview } = (await (await get('/api/mesh', { authorization })).json()) as MeshSnapshot;
    expect(overview.devices.isLoading).toBe(true);
  });

  it('takes the passwords of people and of the console, and of no device', async () => {
    const of = (role: 'device' | 'console', name: string) => basicAuthHeader(name, loginPassword(SITE_KEY, role, name));
    expect((await get('/api/mesh', { authorization })).status).toBe(200);
    expect((await get('/api/mesh', { authorization: of('console', 'console') })).status).toBe(200);
    const device = await get('/api/mesh', { authorization: of('device', 'sim-001') });
    expect([device.status, (await device.json()).code]).toEqual([401, 'AUTH_FAILED']);
    expect((await get('/api/mesh', { authorization })).status).toBe(200);
  });

  it('refuses a login that another page sends, and a host name that is not its own', async () => {
    expect((await post('/login', OPERATOR, { origin: 'http://evil.example' })).status).toBe(403);
    expect((await post('/login', OPERATOR, { origin: mesh.url })).status).toBe(303);
    // fetch overrides Host, so use a plain request.
    const status = await new Promise((resolve, reject) => {
      httpRequest(`${mesh.url}/health`, { headers: { host: 'evil.example' } }, (response) => {
        response.resume();
        resolve(response.statusCode);
      })
        .on('error', reject)
        .end();
    });
    expect(status).toBe(403);
  });

  it('serves nothing but the page', async () => {
    for (const path of ['/../config.ts', '/%2e%2e/config.ts', '/config.ts', '/.git/config', '/login.html']) {
      expect([path, (await get(path, { authorization })).status]).toEqual([path, 404]);
    }
    const script = await get('/app.js', { authorization });
    expect(script.headers.get('content-type')).toContain('text/javascript');
    expect(await script.text()).not.toContain('import type');
    const etag = script.headers.get('etag') as string;
    expect((await get('/app.js', { authorization, 'if-none-match': etag })).status).toBe(304);
  });

  it('reports an invalid query, and that the store is down', async () => {
    for (const query of [
      'device=a%27--&metric=t',
      'device=a&metric=t%22',
      'device=a&metric=t&sinceMs=-1',
      'metric=t',
    ]) {
      const response = await get(`/api/history?${query}`, { authorization });
      expect([query, response.status]).toEqual([query, 400]);
    }
    const away = await get('/api/history?device=a&metric=t', { authorization });
    expect([away.status, (await away.json()).code]).toEqual([502, 'STORE_UNREACHABLE']);
  });

  it('streams a snapshot, then only changes', async () => {
    const [gateway, shared] = [await startGateway('g1'), mesh];
    serveDevices(gateway, fleet);
    mesh = await startTestConsole({ brokers: [broker], gateways: [gateway], storeUrl: NOWHERE });
    onTestFinished(async () => {
      await Promise.all([mesh.stop(), gateway.stop()]);
      mesh = shared;
    });
    await eventually(async () => {
      const { overview, matched } = (await (await get('/api/mesh', { authorization })).json()) as MeshSnapshot;
      expect([overview.listeningTo, matched]).toEqual(['b1', 3]);
    });
    const response = await get('/api/stream?limit=2', { authorization });
    expect(response.headers.get('content-type')).toBe('text/event-stream');
    const deltas = deltasOf(response.body as ReadableStream<Uint8Array>);
    const first = await deltas.next();
    expect(first.order).toEqual(['sim-001', 'sim-002']);
    expect([first.matched, first.rows?.length, first.overview?.site]).toEqual([3, 2, 'home']);
    await publishReading(broker, fleet[1] as (typeof fleet)[number], 1);
    let changed = await deltas.next();
    while (changed.rows === undefined) changed = await deltas.next();
    expect(changed.rows.map(({ id }) => id)).toEqual(['sim-002']);
    expect(changed.order).toBeUndefined();
    await deltas.cancel();
  });

  it('throttles password guessing, but not logged-in users', async () => {
    const clock = new VirtualClock();
    const shared = mesh;
    mesh = await startTestConsole({ brokers: [broker], storeUrl: NOWHERE, clock });
    onTestFinished(async () => {
      await mesh.stop();
      mesh = shared;
    });
    const cookie = (await get(`/?token=${ACCESS_TOKEN}`)).headers.get('set-cookie')?.split(';')[0] as string;
    for (let guess = 0; guess < 10; guess++) {
      expect((await post('/login', { username: OPERATOR.username, password: `guess-${guess}` })).status).toBe(401);
    }
    const refused = await post('/login', OPERATOR);
    expect([refused.status, (await refused.json()).code]).toEqual([429, 'AUTH_THROTTLED']);
    expect(Number(refused.headers.get('retry-after'))).toBe(30);
    expect((await get('/api/mesh', { authorization })).status).toBe(429);
    expect((await get('/api/mesh', { cookie })).status).toBe(200);
    clock.advance(30_000);
    expect((await get('/api/mesh', { authorization })).status).toBe(200);
  });
});

/** Reads the deltas of an event stream one by one. */
function deltasOf(body: ReadableStream<Uint8Array>): { next(): Promise<MeshDelta>; cancel(): Promise<void> } {
  const reader = body.getReader();
  const decoder = new TextDecoder();
  let buffered = '';
  return {
    async next() {
      for (;;) {
        const match = /event: mesh\ndata: (.*)\n\n/.exec(buffered);
        if (match !== null) {
          buffered = buffered.slice(match.index + match[0].length);
          return JSON.parse(match[1] as string) as MeshDelta;
        }
        const { value, done } = await reader.read();
        if (done) throw new Error('The stream has ended.');
        buffered += decoder.decode(value, { stream: true });
      }
    },
    cancel: () => reader.cancel(),
  };
}

describe("the console's guards", () => {
  it('knows its hosts and origins', () => {
    for (const host of ['localhost:8080', '127.0.0.1', '[::1]:8080', 'LOCALHOST', 'mesh.lan:80']) {
      expect([host, isKnownHost(host, ['mesh.lan'])]).toEqual([host, true]);
    }
    for (const host of [undefined, '', 'evil.example', 'localhost.evil.example', '127.0.0.1@evil', 'a b']) {
      expect([host, isKnownHost(host, ['mesh.lan'])]).toEqual([host, false]);
    }
    expect(isSameOrigin(undefined, 'localhost:1')).toBe(true);
    expect(isSameOrigin('http://localhost:1', 'localhost:1')).toBe(true);
    expect(isSameOrigin('http://localhost:2', 'localhost:1')).toBe(false);
    expect(isSameOrigin('null', 'localhost:1')).toBe(false);
  });
});

it('bundles the operations without their schemas', async () => {
  const { code, moduleIds } = await bundleScript();
  expect(code).toContain('/alerts/rules/:name/silence');
  expect(moduleIds.filter((id) => id.includes('/zod/'))).toEqual([]);
});
