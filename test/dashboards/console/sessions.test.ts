import { createHmac } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { expect, it, onTestFinished } from 'vitest';
import { derivedPassword, mergeSessions, type SessionEntry } from '../../../core/auth/index.ts';
import { SESSIONS_MAX } from '../../../core/auth/session-list.ts';
import { seededRandom } from '../../../core/base/random/index.ts';
import { VirtualClock } from '../../../core/base/time/index.ts';
import type { GatewayClient } from '../../../dashboards/console/feed/gateways.ts';
import { SessionLists } from '../../../dashboards/console/feed/session-lists.ts';
import { Sessions } from '../../../dashboards/console/http/sessions.ts';
import { restoredEntry } from '../../../gateway/collections/index.ts';
import { COLLECTIONS } from '../../../gateway/features/collections.ts';

const DAY_MS = 86_400_000;
const SECRET = 'a-site-key-for-sessions';
const userOf = async (node: Sessions, cookie: string) => (await node.load(cookie))?.username;

function testSite() {
  const clock = new VirtualClock();
  const kv = { stored: [] as SessionEntry[], isUp: true, hasQuorum: true, calls: 0 };
  const read = async (_op: unknown, { body }: { body: { sessions: SessionEntry[]; isLocal: boolean } }) => {
    kv.calls++;
    if (!kv.isUp || !(kv.hasQuorum || body.isLocal)) throw new Error('unavailable');
    if (!body.isLocal) kv.stored = mergeSessions(kv.stored, body.sessions);
    return kv.stored;
  };
  const start = async (dataDir?: string, secret = SECRET): Promise<Sessions> => {
    const gateways = { read } as unknown as GatewayClient;
    const lists = new SessionLists({ gateways, dataDir, clock, log: pino({ level: 'silent' }) });
    await lists.start();
    return new Sessions(lists, { secret, clock, users: new Map() });
  };
  /** Advances the clock by `ms`, and lets pending promises settle both before and after its timers fire. */
  const pass = async (ms: number): Promise<void> => {
    await new Promise(setImmediate);
    clock.advance(ms);
    await new Promise(setImmediate);
  };
  return { clock, kv, start, pass };
}

it('keeps a session for 12 hours or 180 days, on every node, and is idle meanwhile', async () => {
  const { kv, start, pass } = testSite();
  const node = await start();
  const [short, long] = [await node.open('ada'), await node.open('ada', true, true)];
  expect(long).toMatch(/^__Host-.*Max-Age=15552000; Path=\/; HttpOnly; Secure; SameSite=Lax$/);
  expect(await userOf(node, `other=1; ${short}`)).toBe('ada');
  expect(await userOf(await start(undefined, 'another-site-key'), short)).toBeUndefined();
  await pass(DAY_MS / 2);
  expect(await userOf(node, short)).toBeUndefined();
  await pass(0);
  const { calls } = kv;
  await pass(179 * DAY_MS);
  expect(kv.calls).toBe(calls);
  expect(await userOf(await start(), long)).toBe('ada');
  await pass(DAY_MS / 2);
  expect(await userOf(node, long)).toBeUndefined();
});

it('ends the oldest session at the limit, and those opened while the clock was a year ahead', async () => {
  const { clock, start } = testSite();
  const node = await start();
  const [long, first] = [await node.open('ada', false, true), await node.open('ada')];
  for (let count = 0; count < SESSIONS_MAX; count++) await node.open('ada');
  expect([await userOf(node, long), await userOf(node, first)]).toEqual(['ada', undefined]);
  clock.setWallMs(clock.wallMs() - 365 * DAY_MS);
  expect(node.of('ada')).toEqual([]);
  expect(await userOf(node, await node.open('ada'))).toBe('ada');
});

it('takes a signed cookie that lacks fields for no session', async () => {
  const { clock, start } = testSite();
  const node = await start();
  const sign = (text: string) =>
    createHmac('sha256', derivedPassword(SECRET, 'console', 'session-key'))
      .update(text)
      .digest('base64url');
  const fields = { username: 'ada', expiresMs: clock.wallMs() + 1_000.5, credential: sign('credential ') };
  const body = Buffer.from(JSON.stringify(fields)).toString('base64url');
  const cookie = `${node.cookieName}=${body}.${sign(body)}`;
  expect(await userOf(node, cookie)).toBeUndefined();
});

it('keeps a logout without gateways across a restart, passes it on later, and survives damage', async () => {
  const { kv, start, pass } = testSite();
  const dataDir = mkdtempSync(join(tmpdir(), 'lattice-sessions-'));
  onTestFinished(() => rmSync(dataDir, { recursive: true }));
  const [before, other] = [await start(dataDir), await start()];
  kv.isUp = false;
  const [kept, ended] = [await before.open('ada', false, true), await before.open('ada', false, true)];
  expect(await userOf(other, ended)).toBe('ada');
  other.lists.watch('ada', () => {});
  await before.close(ended);
  await before.lists.stop();
  await pass(DAY_MS);
  const after = await start(dataDir);
  expect([await userOf(after, kept), await userOf(after, ended)]).toEqual(['ada', undefined]);
  kv.isUp = true;
  for (const ms of [3_000, 3_000]) await pass(ms);
  expect([other.find(kept)?.username, other.find(ended)]).toEqual(['ada', undefined]);
  await after.lists.stop();
  kv.isUp = false;
  for (const name of ['sessions.json', 'sessions.json.mirror']) writeFileSync(join(dataDir, name), 'damaged');
  expect(await userOf(await start(dataDir), ended)).toBeUndefined();
});

it('takes the later of two logins in one browser', async () => {
  const { start, pass } = testSite();
  const node = await start();
  const first = await node.open('operator');
  await pass(1);
  expect(await userOf(node, `${first}; ${await node.open('ada', true)}`)).toBe('ada');
});

it('learns of a logout from a gateway that starts late and has no quorum', async () => {
  const { kv, start } = testSite();
  const [node, other] = [await start(), await start()];
  const cookie = await node.open('ada');
  await node.close(cookie);
  kv.isUp = kv.hasQuorum = false;
  await other.load(cookie);
  kv.isUp = true;
  await other.lists.flush('ada');
  expect(await userOf(other, cookie)).toBeUndefined();
});

it('restores no session and no invitation from a backup', async () => {
  const { kv, start, pass } = testSite();
  const cookie = await (await start()).open('ada', false, true);
  await pass(0);
  const entry = { value: JSON.stringify(kv.stored), createRevision: 1, modRevision: 1, version: 1, leaseId: '' };
  const keys = ['lattice/users/v1/sessions/ada', 'lattice/users/v1/invitations/ada', 'other'];
  const [sessions, ...rest] = keys.flatMap((key) => restoredEntry(COLLECTIONS, { ...entry, key }, 'restore'));
  expect(rest).toEqual([{ ...entry, key: 'other' }]);
  kv.stored = JSON.parse(sessions?.value ?? '');
  expect(await userOf(await start(), cookie)).toBeUndefined();
});

it.each([1, 2, 3])('matches a set of open sessions after outages and restores (seed %i)', async (seed) => {
  const { kv, start, pass } = testSite();
  const random = seededRandom(seed);
  const pick = <T>(all: T[]) => all[Math.floor(random.next() * all.length)] as T;
  const nodes = [await start(), await start(), await start()];
  const model = new Map<string, string | undefined>();
  const backups = [kv.stored];
  for (let step = 0; step < 90; step++) {
    const [node, cookie] = [pick(nodes), pick([...model.keys()])];
    const act = step === 0 ? 'open' : pick(['open', 'open', 'close', 'use', 'outage', 'restore']);
    if (act === 'open') model.set(await node.open('ada', false, pick([true, false])), 'ada');
    if (act === 'use') await node.load(cookie);
    if (act === 'outage') kv.isUp = !kv.isUp;
    if (act === 'restore') kv.stored = pick(backups);
    if (act === 'close') {
      await node.close(cookie);
      model.set(cookie, undefined);
      expect(await userOf(node, cookie)).toBeUndefined();
    }
    backups.push(kv.stored);
    await pass(pick([0, 4_000]));
  }
  kv.isUp = true;
  for (const node of [...nodes, ...nodes, ...nodes]) await node.lists.flush('ada');
  for (const node of nodes) for (const [cookie, user] of model) expect(await userOf(node, cookie)).toBe(user);
});
