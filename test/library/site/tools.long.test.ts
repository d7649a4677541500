import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { openSite as openCommands } from '../../../cli/clients/site.ts';
import { refusalLines } from '../../../cli/views/refusal-lines.ts';
import { COORDINATION } from '../../../core/operations/coordination.ts';
import { GATEWAY } from '../../../core/operations/gateway.ts';
import { SITE } from '../../../core/operations/site.ts';
import { STATE } from '../../../core/operations/state.ts';
import { openSite } from '../../../library/site/index.ts';
import { scratchFolder } from '../../core/base/wal/support.ts';
import { eventually } from '../../support/eventually.ts';
import { FaultProxy } from '../../support/fault-proxy.ts';
import { TestSite } from '../../support/in-process/index.ts';

type Client = Awaited<ReturnType<typeof openSite>>;
type Login = { username: string; password: string; apiUrl: string; apiUrls?: string[] };

let mesh: TestSite;
let login: Login;
let backend: Client;
let operator: Client;

const addUser = (line: string): Promise<Login> => mesh.node.json(`user add ${line} --all-urls`);
/** Without the site's CA, since a client that has it also learns the gateway's own address. */
const through = (port: number): Login => ({
  username: login.username,
  password: login.password,
  apiUrl: `http://127.0.0.1:${port}`,
});
const coded = (code: string) => expect.objectContaining({ code });
const status = async (): Promise<string> => refusalLines([await rawOf().caller.call(GATEWAY.status, {})]).join('\n');
/** The calls that the library does not offer. */
const rawOf = (user?: Login) => openCommands({ data: mesh.node.dataDir, json: false }, user);
async function opened(user: Login): Promise<Client> {
  const client = await openSite(user);
  onTestFinished(() => client.close());
  return client;
}

beforeAll(async () => {
  mesh = await TestSite.start();
  login = await addUser('backend --prefix orchard/');
  backend = await openSite(login);
  const { username, password } = mesh.node.endpoints;
  operator = await openSite({ apiUrl: login.apiUrl, username, password });
});
afterAll(async () => {
  await Promise.all([backend?.close(), operator?.close()]);
  await mesh?.destroy();
});

describe('the KV store', () => {
  it('compares and swaps', async () => {
    const { kv } = backend;
    const first = await kv.put('orchard/cas', 'a', { ifRevision: 0 });
    expect(await kv.get('orchard/cas')).toEqual(first);
    await expect(kv.put('orchard/cas', 'b', { ifRevision: 0 })).rejects.toEqual(coded('RECORD_CHANGED'));
    await kv.put('orchard/cas', 'c', { ifRevision: first.revision });
    await expect(kv.delete('orchard/cas', { ifRevision: first.revision })).rejects.toEqual(coded('RECORD_CHANGED'));
    expect(await mesh.node.cli('kv get orchard/cas')).toBe('c\n');
    expect([await kv.delete('orchard/cas'), await kv.delete('orchard/cas')]).toEqual([true, false]);
    const numbers = await Promise.all([1, 2, 3].map(() => kv.update('orchard/cas', (last = '0') => `${+last + 1}`)));
    expect(numbers.map(({ value }) => value).sort()).toEqual(['1', '2', '3']);
  });

  it('lists more keys than a page holds, as of one revision', async () => {
    const keys = Array.from({ length: 600 }, (_, at) => `orchard/many/${1_000 + at}`);
    const { coordinator } = rawOf();
    for (let at = 0; at < keys.length; at += 100) {
      const success = keys.slice(at, at + 100).map((key) => ({ op: 'put', key, value: '' }) as const);
      await coordinator.transaction({ compare: [], success, failure: [] });
    }
    const listed = [];
    for await (const { key } of backend.kv.list('orchard/many/'))
      if (listed.push(key) === 1) await coordinator.delete({ prefix: 'orchard/many/' });
    expect(listed).toEqual(keys);
    expect((await operator.kv.list('').next()).value?.key).toMatch(/^lattice\//);
  });

  it('watches the present keys and their changes, and reports the differences after the history is gone', async () => {
    const { kv } = backend;
    for (const key of ['a', 'b', 'c']) await kv.put(`orchard/w/${key}`, '1');
    const stop = new AbortController();
    const watch = kv.watch('orchard/w/', { signal: stop.signal });
    const take = async (count: number) =>
      (await Promise.all(Array.from({ length: count }, () => watch.next()))).map(
        ({ value }) => `${value?.key.at(-1)}=${value?.value}`,
      );
    expect(await take(3)).toEqual(['a=1', 'b=1', 'c=1']);
    await kv.delete('orchard/w/a');
    await kv.put('orchard/w/b', '2');
    await rawOf().coordinator.compact((await kv.put('orchard/w/b', '3')).revision);
    expect(await take(2)).toEqual(['b=3', 'a=undefined']);
    await kv.put('orchard/w/d', '1');
    await kv.delete('orchard/w/c');
    expect(await take(2)).toEqual(['d=1', 'c=undefined']);
    const next = watch.next();
    stop.abort();
    expect((await next).done).toBe(true);
  });

  it('moves its watches past a gateway that is down', async () => {
    const { coordinator } = rawOf();
    const proxy = await FaultProxy.open(Number(new URL(login.apiUrl).port));
    onTestFinished(() => proxy.close());
    const client = await opened({ ...through(proxy.port), apiUrls: [login.apiUrl] });
    await coordinator.put('orchard/moved', '1');
    const watch = client.kv.watch('orchard/moved');
    await watch.next();
    await proxy.close();
    await coordinator.put('orchard/moved', '2');
    expect((await watch.next()).value?.value).toBe('2');
  });

  it('refuses a watch beyond the limit, while locks still change hands', async () => {
    const [{ caller }, full] = [rawOf(login), new AbortController()];
    onTestFinished(() => full.abort());
    const open = () => caller.open(COORDINATION.watch, { query: { key: 'orchard/idle' } }, full.signal);
    // An earlier watch that is still closing would free a slot later, so all 256 must be these.
    const streams: Response[] = [];
    await eventually(async () => {
      while (streams.length < 256) streams.push(await open());
    });
    await expect(backend.kv.watch('orchard/idle').next()).rejects.toEqual(coded('QUOTA_EXCEEDED'));
    const first = await backend.lock('orchard/unwatched');
    const second = backend.lock('orchard/unwatched');
    await eventually(async () =>
      expect(await Array.fromAsync(backend.kv.list('locks/orchard%2Funwatched/'))).toHaveLength(2),
    );
    await mesh.clock.advance(500);
    await first.release();
    await using held = await second;
    expect([held.isHeld(), streams.length]).toEqual([true, 256]);
  });
});

describe('a lock', () => {
  it('has one holder at a time, with rising tokens, and fences writes', async () => {
    const first = await backend.lock('orchard/job', { owner: 'ann', timeoutMs: 0 });
    expect(await backend.kv.get(first.key)).toMatchObject({ value: 'ann', revision: first.fencingToken });
    for (const timeoutMs of [0, 200])
      await expect(operator.lock('orchard/job', { timeoutMs })).rejects.toEqual(coded('LOCK_TIMEOUT'));
    const waiting = backend.lock('orchard/job');
    await backend.kv.put('orchard/fenced', 'ann', { lock: first });
    await first.release();
    {
      await using second = await waiting;
      expect(second.fencingToken).toBeGreaterThan(first.fencingToken);
      expect([first.signal.reason, second.isHeld()]).toEqual([coded('LOCK_LOST'), true]);
      await expect(backend.kv.put('orchard/fenced', 'late', { lock: first })).rejects.toEqual(coded('LOCK_LOST'));
    }
    expect(await backend.kv.get((await waiting).key)).toBeUndefined();
  });

  it('is released, and no longer awaited, when its client closes', async () => {
    const client = await opened(login);
    const held = await client.elect('orchard/closing');
    const waiting = client.elect('orchard/closing').catch((error) => error);
    await client.close();
    expect([held.signal.aborted, await waiting]).toEqual([true, coded('USAGE')]);
    await using next = await backend.elect('orchard/closing');
    expect(next.isHeld()).toBe(true);
  });

  it('aborts its signal before the next leader starts, and a waiter outlasts its own outage', async () => {
    const proxy = await FaultProxy.open(Number(new URL(login.apiUrl).port));
    onTestFinished(() => proxy.close());
    const far = await opened(through(proxy.port));
    const first = await far.elect('orchard/leader', { ttlMs: 2_000 });
    const second = backend.elect('orchard/leader').then((held) => ({ held, wasAborted: first.signal.aborted }));
    const queued = async () => (await rawOf().coordinator.range({ prefix: 'locks/orchard%2Fleader/' })).keyValues;
    await eventually(async () => expect(await queued()).toHaveLength(2));
    const third = far.elect('orchard/leader', { ttlMs: 2_000 });
    await eventually(async () => expect(await queued()).toHaveLength(3));
    proxy.cut();
    await mesh.clock.advance(5_000);
    const { held, wasAborted } = await second;
    expect([wasAborted, await queued()]).toEqual([true, [expect.objectContaining({ key: held.key })]]);
    proxy.mend();
    await held.release();
    await using last = await third;
    expect(last.fencingToken).toBeGreaterThan(held.fencingToken);
  });

  it('is lost when an operator deletes its key', async () => {
    const held = await backend.lock('orchard/evicted');
    await Promise.all([once(held.signal, 'abort'), operator.kv.delete(held.key)]);
    expect(held.isHeld()).toBe(false);
  });
});

it('tells mesh time within its uncertainty', async () => {
  await eventually(async () => expect((await backend.time()).kind).not.toBe('none'));
  const beforeMs = Date.now();
  const { ms, uncertaintyMs } = await backend.time();
  expect(uncertaintyMs).toBeLessThan(Infinity);
  expect(ms + uncertaintyMs + 1).toBeGreaterThanOrEqual(beforeMs);
  expect(ms - uncertaintyMs - 1).toBeLessThanOrEqual(Date.now());
});

describe('shared state', () => {
  it('keeps counters, sets and maps, which the commands share', async () => {
    const [jars, seen] = [backend.state.counter('orchard/jars'), backend.state.set('orchard/seen')];
    const notes = backend.state.map('orchard/notes');
    expect([await jars.value(), await seen.value(), await notes.value()]).toEqual([0, new Set(), new Map()]);
    await Promise.all(Array.from({ length: 60 }, () => jars.add()));
    expect(await mesh.node.cli('state increment orchard/jars -12')).toBe('48\n');
    await seen.add(['a', 'b/c', 'é']);
    await mesh.node.cli('state remove orchard/seen a');
    expect([await seen.value(), await seen.has('a'), await seen.has('é')]).toEqual([
      new Set(['b/c', 'é']),
      false,
      true,
    ]);
    await notes.set('__proto__', null);
    await mesh.node.cli('state put orchard/notes queen {"born":2025}');
    await mesh.node.cli('state put orchard/notes mood calm');
    await notes.delete('mood');
    expect([...(await notes.value())]).toEqual([
      ['__proto__', null],
      ['queen', { born: 2025 }],
    ]);
    expect([await notes.get('queen'), await notes.get('mood')]).toEqual([{ born: 2025 }, undefined]);
    await expect(backend.state.set('orchard/jars').add('x')).rejects.toThrow('orchard/jars is a counter, not a set.');
    await mesh.node.cli('state delete orchard/jars');
    await expect(mesh.node.cli('state delete orchard/jars')).rejects.toThrow('STATE_UNKNOWN');
    expect(await jars.add(2)).toBe(2);
  });

  it('watches a value, also through a quiet time, until the client closes', async () => {
    const client = await opened(login);
    const watch = client.state.set('orchard/watched').watch();
    expect((await watch.next()).value).toEqual(new Set());
    const changed = watch.next();
    await mesh.clock.advance(11_000, { stepMs: 500 });
    await backend.state.set('orchard/watched').add('x');
    expect((await changed).value).toEqual(new Set(['x']));
    const next = watch.next();
    await client.close();
    expect((await next).done).toBe(true);
  });

  it('refuses invalid input, and growth beyond the limit', async () => {
    const [map, value] = [backend.state.map('orchard/big'), 'x'.repeat(65_000)];
    await expect(backend.state.counter('orchard/n').add(0.5)).rejects.toEqual(coded('REQUEST_INVALID'));
    await expect(map.set('a\u001fb', 1)).rejects.toThrow(/control characters/);
    await expect(map.set('a', undefined)).rejects.toThrow(/value/);
    await expect(map.set('a', value + value)).rejects.toEqual(coded('STATE_VALUE_INVALID'));
    for (let at = 0; at < 16; at++) await map.set(`${at}`, value);
    await expect(map.set('16', value)).rejects.toThrow('orchard/big would exceed 1 MiB.');
    expect(await status()).toMatch(/limit of shared state: \d+ refused for "backend"/);
    await map.set('0', value.toUpperCase());
    await map.delete('1');
    await map.set('16', value);
    await map.clear();
  });

  it('acknowledges no change that the disk did not take, and counts it once when it does', async () => {
    const counter = backend.state.counter('orchard/disk');
    mesh.node.disk.fill();
    onTestFinished(() => mesh.node.disk.repair());
    let isAcknowledged = false;
    const added = counter.add(5, { timeoutMs: 60_000 }).finally(() => (isAcknowledged = true));
    await mesh.clock.advance(7_000, { stepMs: 250 });
    expect(isAcknowledged).toBe(false);
    mesh.node.disk.repair();
    expect(await added).toBe(5);
  });
});

describe('a prefix', () => {
  const denied = coded('PREFIX_NOT_GRANTED');

  it("reaches neither Lattice's keys and locks, nor other prefixes", async () => {
    await operator.state.counter('other/n').add();
    for (const name of ['other/n', 'orchard', 'orchards/x', 'lattice/audit', 'hub/shop']) {
      await expect(backend.kv.get(name)).rejects.toEqual(denied);
      await expect(backend.kv.delete(name)).rejects.toMatchObject({
        code: expect.stringMatching(/PREFIX_NOT_GRANTED|KEY_RESERVED/),
      });
      await expect(backend.kv.watch(name).next()).rejects.toEqual(denied);
      await expect(backend.state.counter(name).add()).rejects.toEqual(denied);
      await expect(backend.state.counter(name).value()).rejects.toEqual(denied);
      await expect(backend.lock(name)).rejects.toThrow(`may not use "${name}"`);
    }
    const { coordinator, caller } = rawOf(login);
    const compare = [{ key: 'other/n', target: 'version', op: '=', value: 0 } as const];
    await expect(coordinator.transaction({ compare, success: [], failure: [] })).rejects.toEqual(denied);
    await expect(coordinator.range({ from: 'orchard/', to: 'z' })).rejects.toEqual(denied);
    await expect(coordinator.delete({ prefix: 'locks/' })).rejects.toEqual(denied);
    await expect(caller.open(COORDINATION.watch, { query: { prefix: '' } }, caller.closed)).rejects.toEqual(denied);
    await expect(caller.open(SITE.auditLog, {}, caller.closed)).rejects.toEqual(denied);
    await expect(coordinator.compact(1)).rejects.toEqual(coded('OPERATOR_REQUIRED'));
    expect(JSON.stringify(await caller.call(STATE.list, {}))).not.toContain('other/');
  });

  it("does not reach another account's lease", async () => {
    const [own, other] = [rawOf(login).coordinator, rawOf().coordinator];
    const { id } = await other.grantLease(60_000);
    await expect(own.revokeLease(id)).rejects.toEqual(coded('LEASE_NOT_FOUND'));
    await expect(own.keepAlive(id)).rejects.toEqual(coded('LEASE_NOT_FOUND'));
    await expect(own.put('orchard/leased', '', { leaseId: id })).rejects.toEqual(coded('LEASE_NOT_FOUND'));
    await other.revokeLease(id);
  });

  it('cannot fill the KV store', async () => {
    const [{ coordinator }, value] = [rawOf(login), 'x'.repeat(250_000)];
    const fill = (batch: number) => {
      const success = Array.from(
        { length: 24 },
        (_, at) => ({ op: 'put', key: `orchard/fill/${batch}/${at}`, value }) as const,
      );
      return coordinator.transaction({ compare: [], success, failure: [] });
    };
    await fill(0);
    await fill(1);
    await expect(fill(2)).rejects.toEqual(coded('QUOTA_EXCEEDED'));
    expect(await status()).toMatch(/limit of keys under a prefix: \d+ refused for "backend"/);
    await fill(1);
    await rawOf().coordinator.delete({ prefix: 'orchard/fill/' });
  });

  it('works with a scope, and its revocation ends watches without opening other keys', async () => {
    const client = await opened(await addUser('scoped --device hive-* --prefix a/ --prefix b/'));
    expect(await mesh.node.cli('user list')).toMatch(/^scoped .*, prefix a\/ b\/$/m);
    await client.kv.put('b/x', '1');
    const watch = client.kv.watch('b/');
    await watch.next();
    const ended = watch.next().catch((error) => error);
    expect(await mesh.node.cli('user acl scoped --revoke b/')).toMatch(/Prefix +a\/\n$/);
    expect(await ended).toEqual(denied);
    expect(await client.state.counter('a/n').add()).toBe(1);
    await mesh.node.cli('user set scoped --all-devices');
    await mesh.node.cli('user acl scoped --clear');
    await eventually(() => expect(client.kv.get('a/x')).rejects.toEqual(denied));
  });

  it('is declared in a site file, and stays a limit when the file drops it', async () => {
    const file = join(mesh.node.dataDir, 'users.yaml');
    const apply = async (fields: string) => {
      writeFileSync(file, `users: [{ username: declared, ${fields} }]`);
      await mesh.node.cli('apply --yes', file);
      return (await mesh.node.json('user acl declared')).acl.prefixes;
    };
    expect(await apply('role: operator')).toBeUndefined();
    expect(await apply('acl: { prefixes: [a/] }')).toEqual(['a/']);
    expect(await apply('acl: { prefixes: [b/] }')).toEqual(['b/']);
    expect(await apply('role: reader')).toEqual([]);
  });

  it('is needed for every change, and only a reader or staff of its own can have one', async () => {
    const reader = await opened(await addUser('plain'));
    expect(await reader.state.counter('orchard/unused').value()).toBe(0);
    await expect(reader.state.counter('orchard/n').add()).rejects.toEqual(coded('OPERATOR_REQUIRED'));
    await expect(reader.elect('orchard/x')).rejects.toEqual(coded('OPERATOR_REQUIRED'));
    for (const prefix of ['lattice/', 'lattice/x/', 'locks/', 'hub/'])
      await expect(mesh.node.cli(`user acl plain --prefix ${prefix}`)).rejects.toThrow('reserved');
    await expect(mesh.node.cli('user acl plain --prefix orchard')).rejects.toThrow('ends with a slash');
    await expect(addUser('boss --role operator --prefix a/')).rejects.toThrow('cannot have a prefix');
  });
});

it('runs the examples', async () => {
  const root = join(import.meta.dirname, '../../..');
  const folder = join(mesh.node.dataDir, 'examples');
  const names = ['kv', 'lock', 'leader', 'mesh-time', 'shared-state'];
  mkdirSync(folder);
  writeFileSync(join(folder, 'backend.json'), JSON.stringify(login));
  for (const name of names) {
    const source = readFileSync(join(root, `library/examples/${name}.mjs`), 'utf8');
    writeFileSync(join(folder, `${name}.mjs`), source.replace('lattice-mesh', join(root, 'library/site/index.ts')));
  }
  // One process, since loading the library costs more than the examples do. It must end by itself.
  const script = names.map((name) => `await import('./${name}.mjs');`).join('');
  const options = { cwd: folder, env: { ...process.env, ROUNDS: '1' } };
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', script], options);
  expect(stdout).toMatch(
    /^invoice 1\norchard\/plan summer\norchard\/plan undefined\n(\w+ harvested .* \d+\n){2}leading/,
  );
  expect(stdout).toMatch(/Z ± .* ms/);
  expect(stdout).toContain("Set(1) { 'hive-7' } { born: 2025 }\nvisits 1\nvisits 2\nvisits 3\n");
});

it('restores keys, shared state and prefixes from a backup, but no lock', async () => {
  const [{ node }, path] = [mesh, join(await scratchFolder(), 'backup')];
  await backend.kv.put('orchard/saved', 'yes');
  await backend.state.counter('orchard/saved').add(3);
  const before = await backend.lock('orchard/saved');
  await node.cli('backup', path);
  await before.release();
  await node.interrupt();
  rmSync(node.dataDir, { recursive: true });
  await node.cli('restore', path);
  await node.up();
  expect((await backend.kv.get('orchard/saved'))?.value).toBe('yes');
  expect(await backend.state.counter('orchard/saved').add(1)).toBe(4);
  await using after = await backend.lock('orchard/saved');
  expect(after.fencingToken).toBeGreaterThan(before.fencingToken);
  await expect(backend.kv.get('other/x')).rejects.toEqual(coded('PREFIX_NOT_GRANTED'));
});
