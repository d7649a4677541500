import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { pino } from 'pino';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { basicAuthHeader, ownLogin } from '../../../core/auth/index.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import { StoreGroup } from '../../../store/group/store-group.ts';
import { type StoreService, startStore } from '../../../store/index.ts';
import { eventually } from '../../support/eventually.ts';
import { freePort } from '../../support/free-port.ts';
import { firstOf } from '../../support/tier.ts';
import { chunkFiles, editFile, spoilFirstChunk } from '../damage-support.ts';
import { ask, PASSWORD, SITE_KEY, sendLines, storeConfig, tempFolder, USERNAME } from '../servers.ts';

const ALL = [0, 1, 2];
const LINES = Array.from({ length: 900 }, (_, at) => `m,device=d${at % 3} v=${at / 10},n=${at}i,s="x${at % 4}" ${at}`);

let folder: ReturnType<typeof tempFolder>;
let members: { name: string; url: string }[];
const running = new Map<number, StoreService>();
let whole: string;

const dataDir = (at: number): string => join(folder.path, `s${at}`);
const url = (at: number): string => members[at]?.url as string;

async function start(at: number): Promise<void> {
  await startWith(at, { name: `s${at}`, members, copies: 3 });
}

async function startWith(at: number, group?: { name: string; members: typeof members; copies: number }): Promise<void> {
  const config = await storeConfig(dataDir(at), { listen: { port: Number(new URL(url(at)).port) }, group });
  running.set(at, await startStore(config, { clock: systemClock, log: pino({ level: 'silent' }) }));
}

async function stop(at: number): Promise<void> {
  await running.get(at)?.stop();
  running.delete(at);
}

async function call(
  at: number,
  method: string,
  path: string,
  { username = USERNAME, password = PASSWORD } = {},
): Promise<Record<string, unknown>> {
  const headers = { authorization: basicAuthHeader(username, password) };
  return (await fetch(`${url(at)}${path}`, { method, headers })).json();
}

const problems = async (at: number): Promise<unknown> => (await call(at, 'GET', '/store/damage'))['problems'];
const select = async (at: number, q: string, own = false): Promise<string> =>
  (await ask(url(at), { q, db: 'lattice', own: String(own) })).text;

async function expectHealed(at: number): Promise<void> {
  await eventually(async () => expect(await problems(at)).toEqual([]));
  expect(await select(at, 'SELECT * FROM m', true)).toBe(whole);
  expect(await call(at, 'POST', '/store/check')).toMatchObject({ damaged: 0 });
}

beforeEach(async () => {
  folder = tempFolder();
  members = [];
  for (const at of ALL) members.push({ name: `s${at}`, url: `http://127.0.0.1:${await freePort()}` });
  await Promise.all(ALL.map(start));
  for (const at of ALL) await sendLines(url(at), 'lattice', LINES.join('\n'), {}, { own: 'true' });
  whole = await select(0, 'SELECT * FROM m');
});
afterEach(async () => {
  await Promise.all(ALL.map(stop));
  folder.remove();
});

test('a store gets a missing file back from the others', async () => {
  await call(0, 'POST', '/store/check');
  await stop(0);
  rmSync(chunkFiles(dataDir(0))[0] as string);
  await start(0);
  expect(await select(0, 'SELECT * FROM m')).toBe(whole);
  await expectHealed(0);
});

test('a store gets the points of a lost log record back from the others', async () => {
  await stop(0);
  const log = readdirSync(join(dataDir(0), 'log')).find((name) => name.endsWith('.log')) as string;
  editFile(join(dataDir(0), 'log', log), (bytes) => bytes.fill(0xa5, 1_000, 1_100));
  await start(0);
  await expectHealed(0);
});

test('damage in every store is not considered healed, and queries over it warn through any store', async () => {
  for (const at of ALL) await call(at, 'POST', '/store/check');
  await Promise.all(ALL.map(stop));
  for (const at of ALL) spoilFirstChunk(chunkFiles(dataDir(at))[0] as string);
  await Promise.all(ALL.map(start));
  for (const at of ALL) {
    for (const what of ['*', 'count(v)', 'first(v)']) {
      expect(await select(at, `SELECT ${what} FROM m WHERE device = 'd0'`)).toMatch(/"level":"warning".*is damaged/);
    }
    expect(await select(at, "SELECT * FROM m WHERE device = 'd2'")).not.toContain('warning');
    expect(await problems(at)).toEqual([expect.stringMatching(`^s${at} has lost data: .*256 points`)]);
  }
  expect(await call(0, 'POST', '/store/damage/accept')).toEqual({ accepted: [expect.any(String)] });
  expect(await problems(0)).toEqual([]);
});

test('a damaged store does not hand out the older values that its lost chunk had replaced', async () => {
  for (const at of ALL) {
    await call(at, 'POST', '/store/check');
    await sendLines(url(at), 'lattice', LINES.join('\n').replaceAll('v=', 'v=1'), {}, { own: 'true' });
    await call(at, 'POST', '/store/check');
  }
  whole = await select(0, 'SELECT * FROM m');
  await Promise.all(ALL.map(stop));
  spoilFirstChunk(chunkFiles(dataDir(0)).sort()[0] as string);
  spoilFirstChunk(chunkFiles(dataDir(1)).sort()[1] as string);
  await start(1);
  await start(0);
  await call(0, 'POST', '/store/damage/accept');
  await expectHealed(0);
});

test.each(
  firstOf([
    ['before a file vanished', true, rmSync],
    ['after a file vanished', false, rmSync],
    ['after unnoticed damage', false, spoilFirstChunk],
  ]),
)('stores that joined %s end the loss: %s', async (_when, isJoinedFirst, damage) => {
  const noteComplete = async () => {
    const login = ownLogin({ siteKey: SITE_KEY }, 'gateway', 'gateway-1');
    for (const at of ALL) expect(await call(at, 'POST', '/store/group/complete', login)).toEqual({});
  };
  await stop(0);
  await startWith(0);
  await call(0, 'POST', '/store/check');
  await stop(0);
  if (isJoinedFirst)
    await start(0)
      .then(noteComplete)
      .then(() => stop(0));
  damage(chunkFiles(dataDir(0))[0] as string);
  const heal = vi.spyOn(StoreGroup.prototype, 'heal');
  onTestFinished(() => heal.mockRestore());
  if (!isJoinedFirst)
    await start(0)
      .then(noteComplete)
      .then(() => stop(0));
  heal.mockClear();
  await start(0);
  await call(0, 'POST', '/store/check');
  await eventually(async () => expect(heal).toHaveResolvedWith(isJoinedFirst));
  expect(await select(0, 'SELECT * FROM m', true)).toContain('89.9');
});
