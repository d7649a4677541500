import { randomBytes, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { promisify } from 'node:util';
import zookeeper from 'node-zookeeper-client';
import { describe, expect, onTestFinished, test } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { systemClock } from '../../../../core/base/time/index.ts';
import { seedState } from '../../../../gateway/cluster/bootstrap/seed.ts';
import {
  type Coordinator,
  checkZooKeeper,
  openZooKeeperCoordinator,
  zooKeeperDriverSchema,
} from '../../../../gateway/cluster/coordination/index.ts';
import { FaultyProxy } from '../../../contract/proxy.ts';
import type { RecipeCluster } from '../../../contract/recipes.ts';
import type { RestorableEngine } from '../../../contract/rollback.ts';
import { eventually } from '../../../support/eventually.ts';
import type { Ensemble } from './zookeeper-server.ts';

const LOGIN = { username: 'lattice', password: 'secret' };
const PATIENT = { timeoutMs: 60_000 };

const configOf = (settings: object) => zooKeeperDriverSchema.parse({ driver: 'zookeeper', ...settings });
const connect = (settings: object, seed?: Buffer): Promise<Coordinator> =>
  openZooKeeperCoordinator(configOf(settings), { clock: systemClock, random: seededRandom(randomUUID()), seed });

/** Three clients of a new path. */
export async function zooKeeperCluster(ensemble: Ensemble): Promise<RecipeCluster> {
  const settings = { endpoints: ensemble.endpoints, path: `/contract/${randomUUID()}` };
  const coordinators = await Promise.all([connect(settings), connect(settings), connect(settings)]);
  return {
    clock: systemClock,
    coordinators,
    connect: () => connect(settings),
    stop: async () => void (await Promise.all(coordinators.map((one) => one.close()))),
    hang: () => ensemble.hang(),
    async restart() {
      await ensemble.killLeader();
      await ensemble.heal();
    },
  };
}

/** An independent client without credentials. */
export async function inspect({ endpoints }: Ensemble) {
  const client = zookeeper.createClient(endpoints.join());
  client.connect();
  await once(client, 'connected');
  onTestFinished(() => client.close());
  const call = <T>(name: string, ...args: unknown[]): Promise<T> =>
    promisify(Reflect.get(client, name)).apply(client, args);
  const children = async (path: string): Promise<string[]> => {
    // This client has no sync, and its member may lag; a write brings that up to date.
    await call('setData', '/', Buffer.alloc(0));
    return call('getChildren', path);
  };
  return { call, children };
}

export function restorableZooKeeper(ensemble: Ensemble): RestorableEngine {
  const config = (site: string) => configOf({ endpoints: ensemble.endpoints, path: `/${site}` });
  return {
    config,
    connect: (site) => connect(config(site)),
    snapshot: () => ensemble.snapshot(),
    async erase(site) {
      const { call, children } = await inspect(ensemble);
      // Retries, since a running gateway may add a child znode meanwhile, and ZooKeeper refuses to remove a znode that has children.
      await eventually(async () => {
        for (const name of await children(`/${site}`)) await call('remove', `/${site}/${name}`);
        await call('remove', `/${site}`);
      });
    },
  };
}

/** What the contract suite does not cover. */
export function zooKeeperDriverTests(ensemble: () => Ensemble): void {
  function site() {
    const path = `/${randomUUID()}/site`;
    const open = async (changes: object = {}, seed?: Buffer): Promise<Coordinator> => {
      const coordinator = await connect({ endpoints: ensemble().endpoints, path, ...changes }, seed);
      onTestFinished(() => coordinator.close());
      return coordinator;
    };
    return { path, open };
  }

  async function proxied(): Promise<{ proxy: FaultyProxy; endpoints: string[] }> {
    const proxy = new FaultyProxy(`http://${ensemble().endpoints[0]}`);
    await proxy.start();
    onTestFinished(() => proxy.stop());
    return { proxy, endpoints: [new URL(proxy.url).host] };
  }

  describe('ZooKeeper driver [full]', () => {
    test('applies a write once although its response is lost, and leaves a member that has gone silent', async () => {
      const { open } = site();
      const { proxy, endpoints } = await proxied();
      const [far, near] = [await open({ endpoints }), await open()];
      await far.put('a', '1', PATIENT);
      proxy.keepAnswers();
      const put = far.put('a', '2', PATIENT);
      await expect.poll(() => near.get('a')).toMatchObject({ value: '2' });
      const { revision } = await near.put('a', '3');
      proxy.passAnswers();
      expect((await put).revision).toBe(revision - 1);
      await far.put('b', '1');
      expect(await near.get('a')).toMatchObject({ value: '3', version: 3 });
    });

    test('replaces a log with a snapshot of several znodes, from which a lagging and a new client continue', async () => {
      const { open, path } = site();
      const { proxy, endpoints } = await proxied();
      const [lagging, writer, { children }] = [await open({ endpoints }), await open(), await inspect(ensemble())];
      await lagging.put('first', '1', PATIENT);
      proxy.keepAnswers();
      const unanswered = lagging.put('first', '2', PATIENT);
      await expect.poll(() => writer.get('first')).toMatchObject({ value: '2' });
      await proxy.stop();
      const values = Array.from({ length: 20 }, () => randomBytes(180_000).toString('base64'));
      await Promise.all(values.map((value, at) => writer.put(`large/${at + 10}`, value, PATIENT)));
      await expect.poll(() => children(path)).not.toContain('snapshot-0');
      const names = await children(path);
      expect(names.filter((name) => name.startsWith('part-')).length).toBeGreaterThan(4);
      expect(names).not.toContain('entry-0000000005');
      await proxy.start();
      await unanswered;
      for (const client of [lagging, await open()]) {
        expect(await client.get('first', PATIENT)).toMatchObject({ value: '2', version: 2 });
        const { keyValues } = await client.range({ prefix: 'large/' });
        expect(keyValues.map(({ value }, at) => value === values[at])).toEqual(values.map(() => true));
      }
    });

    test('trims small entries too, and writes nothing for reads', async () => {
      const { open, path } = site();
      const [store, { call, children }] = [await open(), await inspect(ensemble())];
      await store.put('a', '1', PATIENT);
      // Advance the sequence to just below a thousand.
      await Promise.all(Array.from({ length: 990 }, () => call('create', `${path}/entry-`, 2)));
      for (let n = 0; n < 10; n++) await store.put('a', 'again', PATIENT);
      await expect.poll(async () => (await children(path)).length).toBeLessThan(15);
      const before = await children(path);
      for (let n = 0; n < 10; n++) expect(await store.get('a')).toMatchObject({ version: 11 });
      expect(await children(path)).toEqual(before);
    });

    test('refuses a transaction that is too large for a znode, and stays connected', async () => {
      const store = await site().open();
      const puts = (count: number) => ({
        compare: [],
        success: Array.from({ length: count }, (_, at) => ({
          op: 'put' as const,
          key: `k${at}`,
          value: 'x'.repeat(249_000),
        })),
        failure: [],
      });
      await expect(store.transaction(puts(5))).rejects.toMatchObject({ code: 'COORDINATION_REJECTED' });
      expect(await store.transaction(puts(4), PATIENT)).toMatchObject({ succeeded: true });
    });

    test('with credentials, closes its znodes to others, also those written before', async () => {
      const { open, path } = site();
      const { call, children } = await inspect(ensemble());
      const anonymous = await open();
      await anonymous.put('a', '1', PATIENT);
      await anonymous.close();
      const earlier = await children(path);
      const store = await open(LOGIN);
      await store.put('b', '2', PATIENT);
      await children('/');
      for (const name of [...earlier, 'entry-0000000003'])
        await expect(call('setData', `${path}/${name}`, Buffer.from('x'))).rejects.toThrow(/NO_AUTH/);
      for (const login of [{}, { ...LOGIN, password: 'wrong' }]) {
        const refusal = { code: 'COORDINATION_REJECTED', message: expect.stringContaining('permission denied') };
        await expect((await open(login)).put('a', '3', PATIENT)).rejects.toMatchObject(refusal);
        const config = configOf({ endpoints: ensemble().endpoints, path, ...login });
        await expect(checkZooKeeper(config, systemClock)).rejects.toMatchObject(refusal);
      }
      expect((await (await open(LOGIN)).get('a', PATIENT))?.value).toBe('1');
    });

    test("starts from a backup's keys once, above its fencing tokens", async () => {
      const { open } = site();
      const key = { key: 'a', createRevision: 5, modRevision: 5, version: 1, leaseId: '' };
      const first = await open({}, seedState([{ ...key, value: 'saved' }], 7_000));
      expect((await first.put('b', '1', PATIENT)).revision).toBeGreaterThan(7_000);
      const second = await open({}, seedState([{ ...key, value: 'other' }], 7_000));
      expect((await second.get('a', PATIENT))?.value).toBe('saved');
    });

    test('reloads a log that was rewritten and has grown past its position while it was disconnected', async () => {
      const { open, path } = site();
      const { proxy, endpoints } = await proxied();
      const [store, { call, children }] = [await open({ endpoints }), await inspect(ensemble())];
      await store.put('lost', '1', PATIENT);
      await proxy.stop();
      for (const name of await children(path))
        if (name.startsWith('entry-')) await call('setData', `${path}/${name}`, Buffer.alloc(0));
      await (await open()).put('later', '1', PATIENT);
      await proxy.start();
      expect((await store.range({ prefix: '' }, PATIENT)).keyValues).toMatchObject([{ key: 'later' }]);
    });

    test('reports a deleted log instead of serving its old state', async () => {
      const { open, path } = site();
      const [store, { call, children }] = [await open(), await inspect(ensemble())];
      await store.put('a', '1', PATIENT);
      for (const name of await children(path)) await call('remove', `${path}/${name}`);
      await expect.poll(() => store.get('a', { timeoutMs: 200 }).catch(String)).toMatch(/has lost data/);
    });
  });
}
