import type { MqttClient } from 'mqtt';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { connectToBroker } from '../../../cli/clients/mqtt.ts';
import { fullStatus } from '../../../cli/offline/status/status.ts';
import { basicAuthHeader } from '../../../core/auth/index.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import { storeTargetSchema } from '../../../core/clients/store-client/index.ts';
import { entityStateTopic } from '../../../core/protocol/index.ts';
import { queryStore } from '../../../core/site/local-mesh/store-query.ts';
import { type Edit, EditRunner, editedStores } from '../../../gateway/edits/index.ts';
import { GroupClient } from '../../../gateway/outputs/group-client.ts';
import { repair, repairPairs } from '../../../gateway/outputs/index.ts';
import { startGroup } from '../../store/group/stores.ts';
import { PASSWORD, USERNAME } from '../../store/servers.ts';
import { lattice, TestMesh } from '../../support/mesh.ts';
import { sweep } from '../../support/tier.ts';
import { memoryLog } from './memory-log.ts';

const POLL = { timeout: 60_000, interval: 100 };

describe('three stores with two replicas', () => {
  it('edits a store that was offline, also after a backlog has brought the points back', async () => {
    const group = await startGroup(3);
    const members = group.urls.map((url, at) => ({ name: `s${at + 1}`, url }));
    const store = storeTargetSchema.parse({
      url: group.urls[0],
      username: USERNAME,
      password: PASSWORD,
      group: { members },
    });
    const [stores, all] = [
      editedStores({ store, copies: [] }, { clock: systemClock }),
      new GroupClient(store, store.group!, { clock: systemClock }),
    ];
    onTestFinished(async () => {
      await Promise.all([all.close(), ...stores.map((one) => one.close())]);
      await group.stop();
    });
    const log = memoryLog('test');
    let isUp = false;
    const runner = new EditRunner({
      site: 'test',
      log,
      stores: stores.map((one, at) => ({
        config: one.config,
        client: one.client,
        apply: (edit: Edit, work) => one.apply(edit, work),
        probe: (signal) => (at < 2 || isUp ? one.probe(signal) : Promise.reject(new Error('offline'))),
      })),
      gateways: () => [
        { name: 'g1', isUp: true },
        { name: 'g3', isUp },
      ],
      follow: async () => {},
      clock: systemClock,
    });
    const point = (device: string, at: number, t: number) => ({
      measurement: 'reading',
      tags: { device, site: 'test' },
      fields: { t, seq: BigInt(at), tq: 'sync' },
      timeNs: BigInt(at) * 60_000_000_001n,
    });
    const olds = ['a', 'b', 'c', 'd'];
    await all.ensureDatabase();
    await all.query('CREATE RETENTION POLICY "1h" ON lattice DURATION INF REPLICATION 1');
    // More readings than a rename moves in one page.
    const length = sweep(2_100, 4_500);
    const history = olds.flatMap((name) =>
      Array.from({ length: name === 'a' ? length : 9 }, (_, at) => point(name, at + 1, at === 3 ? -127 : 20)),
    );
    await all.write([...history, point('a2', 1, 21)]);
    const hour = {
      ...point('a', 0, 0),
      fields: { t_sum: 40, t_count: 2n, t_min: 19, t_max: 21, t_last: 21 },
      timeNs: -3_600_000_000_000n,
    };
    await all.writeFenced({ scope: 'test', token: 1 }, [hour], { policy: '1h' });
    const common = { atMs: 1e12, summary: '' };
    const ids = [
      await log.add({ ...common, kind: 'delete', devices: ['*'], value: -127, fromMs: 0, toMs: 1e12 }, 'g1'),
    ];
    for (const from of olds)
      ids.push(await log.add({ ...common, kind: 'merge', from, to: `${from}2`, firstMs: 0, names: [], by: '' }, 'g1'));
    // The successor's history comes under a name whose deletion is unfinished.
    await all.write([point('e', 1, 1), point('e', 6, 2), point('f', 5, 3), point('f', 7, 4)]);
    ids.push(await log.add({ ...common, kind: 'delete', devices: ['e'], fromMs: 300_000, toMs: 1e6 }, 'g1'));
    const successor = { from: 'f', to: 'e', firstMs: 300_000, names: [], by: '' };
    ids.push(await log.add({ ...common, kind: 'merge', ...successor }, 'g1'));
    const report = (gateway: string, ...lacking: number[]) =>
      log.setReport(gateway, Object.fromEntries(ids.map((id) => [id, lacking])));
    const { signal } = new AbortController();

    report('g1', 2);
    await runner.round(signal);
    expect(log.statusOf(ids[0]!)).toMatchObject({
      state: 'waiting',
      waitingFor: [expect.stringContaining('g3'), expect.stringContaining('s3')],
    });
    expect(await stores[0]!.client.query('SELECT t FROM reading WHERE t < 0')).toEqual([]);
    expect(log.removing('a')).toBeDefined();

    isUp = true;
    await all.write(history.filter(({ fields }) => fields.seq < 6n));
    report('g1');
    report('g3');
    await runner.round(signal);
    expect(log.unfinished).toEqual([]);
    // The offline store got the successor's history from its group before it applied the deletion. Repair copies it again.
    const { pairs, sides } = repairPairs(store, [], { clock: systemClock });
    for (const { from, to, isWanted } of pairs) {
      const isOfE = (device: string, name: string) => device === 'e' && isWanted!(device, name);
      await repair(from, to, { clock: systemClock, signal, span: [0, 1e6], isWanted: isOfE });
    }
    await Promise.all(sides.map((side) => side.close()));
    const counts = await Promise.all(
      stores.map(({ client }) => client.query('SELECT count(seq), min(t) FROM reading GROUP BY device')),
    );
    const replicas = counts.flat().map(({ tags, values }) => `${tags?.['device']} ${values[0]?.slice(1)}`);
    expect(replicas.sort()).toEqual(
      [`a2 ${length},20`, 'b2 8,20', 'c2 8,20', 'd2 8,20', 'e 3,1'].flatMap((one) => [one, one]),
    );
    expect(await all.query('SELECT t_count FROM "1h".reading GROUP BY device')).toMatchObject([
      { tags: { device: 'a2' }, values: [[-3_600_000, 2]] },
    ]);
  });
});

describe('a node', () => {
  let node: TestMesh;
  let client: MqttClient;

  async function api(path: string, body?: object) {
    const { gateways, username, password } = node.endpoints;
    const headers = { authorization: basicAuthHeader(username, password), 'content-type': 'application/json' };
    return (
      await fetch(gateways[0]!.http + path, { headers, ...(body && { method: 'POST', body: JSON.stringify(body) }) })
    )
      .text()
      .then(JSON.parse);
  }
  async function edit(path: string, body: object) {
    const started = await api(path, body);
    expect(started).toHaveProperty('id');
    await expect
      .poll(async () => (await api('/data/edits')).edits.at(-1), POLL)
      .toMatchObject({ id: started.id, state: 'done', waitingFor: [] });
    return started;
  }
  const stored = async (device: string) =>
    (await queryStore(node.endpoints, `SELECT temperature FROM reading WHERE device = '${device}'`))[0]?.values.map(
      ([, value]) => value,
    ) ?? [];
  const listed = async () => (await api('/devices')).map(({ device }: { device: string }) => device).sort();
  let seq = 0;
  let last: [topic: string, payload: string];
  async function publish(own: string, name: string, ...values: number[]): Promise<void> {
    const before = (await stored(name)).length;
    for (const temperature of values) {
      const numbered = own === 'fridge' ? { boot: 'b', seq: ++seq, ts: Date.now() } : {};
      const topic = own === 'plug' ? 'tele/plug/SENSOR' : `mesh/v1/home/${own}/state`;
      const reading =
        own === 'plug'
          ? { AM2301: { Temperature: temperature }, TempUnit: 'C' }
          : { temperature, humidity: 50, ...numbered };
      last = [topic, JSON.stringify(reading)];
      await client.publishAsync(...last, { qos: 1 });
    }
    await expect.poll(() => stored(name), POLL).toHaveLength(before + values.length);
  }

  beforeAll(async () => {
    node = await TestMesh.prepare();
    node.command = 'serve';
    await node.up();
    client = await connectToBroker(node.endpoints, node.broker(0));
  });

  afterAll(async () => {
    await client?.endAsync(true);
    await node?.destroy();
  });

  it('previews a spike, and deletes it from the store, the latest values and Home Assistant', async () => {
    await publish('fridge', 'fridge', 4, 5, 84);
    expect((await api('/data/delete', {})).code).toBe('USAGE');
    expect((await api('/data/delete', { device: ['frige'] })).notes).toEqual([expect.stringContaining('fridge')]);
    const selection = ['data', 'delete', '--metric', 'temperature', '--above', '80', '--data', node.dataDir];
    const refused = await lattice(...selection);
    expect(refused).toMatchObject({
      stdout: expect.stringMatching(/temperature +fridge +1 .* 84/),
      stderr: expect.stringContaining('--yes'),
    });
    const states: string[] = [];
    await client
      .on('message', (_topic, payload) => states.push(String(payload)))
      .subscribeAsync(entityStateTopic('home', 'fridge'));
    expect(await lattice(...selection, '--yes')).toMatchObject({
      code: 0,
      stdout: expect.stringContaining('Deleted.'),
    });
    expect(await stored('fridge')).toEqual([4, 5]);
    await expect
      .poll(async () => (await api('/devices/home/fridge')).metrics, POLL)
      .toEqual({ temperature: 5, humidity: 50 });
    await expect.poll(() => states.at(-1), POLL).toContain('"temperature":5');
  });

  it('renames a device that goes on publishing, with its label, calibration and rule', async () => {
    await api('/devices/home/fridge/label', { label: 'Cold room' });
    await api('/devices/home/fridge/metrics', { metric: 'temperature', offset: 1 });
    await api('/alerts/rules', { name: 'warm', when: 'temperature > 90', device: 'fridge' });
    await publish('plug', 'plug', 30, 31);
    expect((await api('/devices/home/fridge/rename', { to: 'plug' })).detail).toContain('device merge');
    await Promise.all([
      api('/devices/home/plug/rename', { to: 'spare' }),
      api('/devices/home/fridge/rename', { to: 'cold' }),
    ]);
    await expect
      .poll(async () => [await stored('cold'), await stored('spare')], POLL)
      .toEqual([
        [4, 5],
        [30, 31],
      ]);
    await publish('fridge', 'cold', 6, 7, 8);
    // A retry of the last reading.
    await client.publishAsync(...last, { qos: 1 });
    await expect.poll(async () => (await api('/status')).account.duplicates, POLL).toBe(1);
    await publish('plug', 'spare', 32, 33);
    // A rename copies the readings first, and deletes the originals before it is done.
    await expect
      .poll(async () => (await api('/data/edits')).edits.filter(({ state }) => state !== 'done'), POLL)
      .toEqual([]);
    expect([await stored('cold'), await stored('fridge'), await stored('plug')]).toEqual([[4, 5, 7, 8, 9], [], []]);
    expect(await listed()).toEqual(['cold', 'spare']);
    expect((await api('/device-labels')).labels).toEqual([['cold', { label: 'Cold room' }]]);
    expect(JSON.stringify(await api('/alerts/rules'))).toContain('"device":"cold"');
  });

  it("merges a successor under the old name, without the old sensor's offset, and stays balanced", async () => {
    expect((await api('/devices/home/cold/merge', { to: 'spare' })).detail).toContain('--interleave');
    await publish('next', 'next', 10);
    expect((await edit('/devices/home/cold/merge', { to: 'next', keep: 'old' })).notes[0]).toContain('offset 1');
    await publish('next', 'cold', 11);
    await publish('fridge', 'cold-replaced', 12);
    expect([await stored('cold'), await stored('next')]).toEqual([[4, 5, 7, 8, 9, 10, 11], []]);
    await edit('/data/delete', { device: ['spare'] });
    await expect
      .poll(() => fullStatus(node.dataDir), POLL)
      .toMatchObject({ closed: true, storeDeleted: { points: 4 } });
    const removed = await lattice('device', 'remove', 'cold*', '--yes', '--json', '--data', node.dataDir);
    expect(JSON.parse(removed.stdout).devices).toEqual(['cold', 'cold-replaced']);
    await expect.poll(listed, POLL).toEqual(['spare']);
  });

  it('does not write a deleted reading again after a crash', async () => {
    await publish('shed', 'shed', 1);
    await publish('shed', 'shed', 84);
    await edit('/data/delete', { device: ['shed'], metric: ['temperature'], above: 80 });
    process.kill(node.pid, 'SIGKILL');
    await Promise.all([client.endAsync(true), node.interrupt()]);
    await node.up();
    client = await connectToBroker(node.endpoints, node.broker(0));
    await client.publishAsync('mesh/v1/home/shed/state', '{"temperature":2}', { qos: 1 });
    await expect.poll(() => stored('shed'), POLL).toEqual([1, 2]);
  });
});
