import { pino } from 'pino';
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';
import { VirtualClock } from '../../../../../core/base/time/index.ts';
import type { KeyValue } from '../../../../../gateway/cluster/coordination/index.ts';
import type { Report } from '../../../../../gateway/features/alerts/core/index.ts';
import { Heartbeat } from '../../../../../gateway/features/alerts/delivery/heartbeat.ts';
import { HEARTBEAT_KEY } from '../../../../../gateway/features/alerts/state/records.ts';
import { WebhookReceiver } from '../../../../support/webhook.ts';

const { signal } = new AbortController();
const clock = new VirtualClock();
let monitor: WebhookReceiver;
let heartbeat: Heartbeat;
let storage: { stored: number; fault: string | undefined };
let peers: Report[];

beforeAll(async () => {
  monitor = await WebhookReceiver.start();
});
afterAll(() => monitor.stop());

beforeEach(() => {
  [storage, peers] = [{ stored: 7, fault: undefined }, []];
  monitor.respond = (response) => void response.end('OK');
  const records = new Map<string, KeyValue>();
  const own = { gateway: 'gateway-2', keys: { siteKey: 'a-site-key-for-tests' }, log: pino({ level: 'silent' }) };
  heartbeat = new Heartbeat({ ...own, mirror: { records }, clock, peers: () => peers, storage: () => storage });
  const value = JSON.stringify(
    heartbeat.settingOf({ url: `${monitor.url}?status=up`, intervalMs: 30_000, idleMs: 100_000 }),
  );
  expect(value).not.toContain('s3cr3t');
  records.set(HEARTBEAT_KEY, { value } as KeyValue);
});

/** Resolves with the number of calls. */
async function run(seconds: number, isStoring = true): Promise<number> {
  const before = monitor.requests.length;
  for (let second = 0; second < seconds; second++) {
    if (isStoring) storage.stored++;
    await heartbeat.tick(signal);
    clock.advance(1_000);
  }
  return monitor.requests.length - before;
}

it('calls the URL as given, from the first stored reading until none has been stored for the idle time', async () => {
  expect(await run(60, false)).toBe(0);
  expect(await run(60)).toBe(2);
  expect(monitor.requests.at(-1)).toMatchObject({ path: '/hook/s3cr3t?status=up', body: '' });
  expect(await run(300, false)).toBe(4);
  expect(heartbeat.view()).toMatchObject({ host: '127.0.0.1', calls: 6, paused: 'no reading has been stored lately' });
});

it('stops at once when readings cannot be stored', async () => {
  await run(5);
  storage.fault = 'the disk is full';
  expect(await run(90)).toBe(0);
  expect(heartbeat.view()?.paused).toBe('the disk is full');
});

it.each([[[]], [[{ failure: 'HTTP 500' }]], [[{ paused: 'the disk is full' }]]])(
  'takes over from a peer that reports %j',
  async (states) => {
    const reports = (all: object[]): Report[] =>
      all.map((state) => ({ gateway: 'gateway-1', heartbeat: { calls: 1, failures: 0, ...state } }) as Report);
    peers = reports([{}]);
    expect(await run(60)).toBe(0);
    peers = reports(states);
    expect(await run(1)).toBe(1);
  },
);

it.each([
  [500, '', 'HTTP 500'],
  [200, 'OK (not found)', 'does not know this URL'],
  [200, 'OK (rate limited)', 'longer interval'],
  [200, '{"ok":false,"msg":"Monitor not found or not active."}', 'does not know this URL'],
])('shows the response %i %s as a failure, and retries sooner', async (status, body, reason) => {
  monitor.respond = (response) => void response.writeHead(status).end(body);
  expect(await run(15)).toBe(2);
  expect(heartbeat.view()).toMatchObject({ calls: 0, failures: 2, failure: expect.stringContaining(reason) });
  expect(heartbeat.findings()).toHaveLength(Number(reason === 'does not know this URL'));
  monitor.respond = (response) => void response.end('{"ok":true}');
  await run(10);
  expect(heartbeat.view()).toMatchObject({ calls: 1, failure: undefined, httpStatus: undefined });
});

it.each([
  [{ failure: 'no such monitor', httpStatus: 404 }, 1],
  [{ failure: 'HTTP 404 is not what it returned', httpStatus: 500 }, 0],
  [{ failure: 'no response within 404 s' }, 0],
])("judges a peer's failure by its status: %j", (state, findings) => {
  peers = [{ gateway: 'gateway-1', heartbeat: { calls: 0, failures: 1, ...state } } as Report];
  expect(heartbeat.findings()).toHaveLength(findings);
});
