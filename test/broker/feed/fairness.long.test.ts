import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { connectToBroker } from '../../../cli/clients/mqtt.ts';
import { fullStatus, statusText } from '../../../cli/offline/status/status.ts';
import { queryStore } from '../../../core/site/local-mesh/store-query.ts';
import { type FloodSpec, startFlood } from '../../bench/fairness/flood.ts';
import { eventually } from '../../support/eventually.ts';
import { lattice, TestMesh } from '../../support/mesh.ts';

const WAIT_MS = 120_000;
const QUEUE_MAX = 10_000;
const BURST = 4 * QUEUE_MAX;

describe('a greedy client of lattice serve', () => {
  let first: TestMesh;
  let second: TestMesh;
  beforeAll(async () => {
    first = Object.assign(await TestMesh.prepare(), { command: 'serve' });
    second = Object.assign(await TestMesh.prepare(), { command: 'serve' });
    first.configure({ broker: { limits: { sessionQueueMessagesMax: QUEUE_MAX } } });
    await first.up();
  });
  afterAll(() => Promise.all([first?.destroy(), second?.destroy()]));

  async function command(...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await lattice(...args, '--data', first.dataDir);
    expect(code, stderr).toBe(0);
    return stdout;
  }
  async function clientOf(node: TestMesh) {
    const client = await connectToBroker(node.endpoints, first === node ? node.broker(0) : ownBroker(node));
    onTestFinished(() => client.endAsync(true));
    return client;
  }
  const ownBroker = ({ endpoints }: TestMesh) => endpoints.brokers.find(({ id }) => id === 'broker-2')!;
  async function floodAt(port: number, spec: Pick<FloodSpec, 'topic' | 'payloadBytes' | 'messagesMax'>) {
    const { username, password } = first.endpoints;
    const flood = await startFlood({ port, username, password, clientId: 'loop', qos: 1, ...spec });
    onTestFinished(() => void flood.stop());
    return flood;
  }
  const row = async (query: string) => (await queryStore(first.endpoints, query))[0]?.values[0] ?? [];
  const flooded = async (where = '') => Number((await row(`SELECT count(level) FROM reading ${where}`))[1] ?? 0);

  it("is named by status, and neither delays another device's alert nor loses a reading", async () => {
    await command('alert', 'add', 'warm', '--when', 'temperature > -15');
    const victim = await clientOf(first);
    await victim.subscribeAsync('lattice/alerts/home/warm', { qos: 1 });
    const alert = new Promise<string>((resolve) => victim.once('message', (_topic, body) => resolve(String(body))));
    const flood = await floodAt(first.broker(0).port, { topic: 'mesh/v1/home/pump/state', payloadBytes: 200 });
    await eventually(
      async () => {
        const status = await fullStatus(first.dataDir);
        expect(status.brokers[0]?.intake?.throttled).toMatchObject([{ device: 'pump', clientId: 'loop' }]);
        expect(statusText(status)).toMatch(/throttles devices .*backlog: [\d ]+ messages, .* old.*\n {2}pump, for/);
      },
      WAIT_MS,
      500,
    );

    await victim.publishAsync('mesh/v1/home/freezer/state', '{"temperature":-5}', { qos: 1 });
    const storedBefore = await flooded();
    flood.stop();
    expect(JSON.parse(await alert)).toMatchObject({ device: 'freezer', state: 'firing' });
    const { sent } = await flood.done;
    await eventually(async () => expect(await flooded()).toBe(sent), WAIT_MS, 500);

    // The intake window never exceeds what the gateway has fetched so far. Without throttling, several times as many of the
    // flooder's messages would precede the other client's.
    const [victimTime] = await row('SELECT temperature FROM reading');
    const ahead = (await flooded(`WHERE time < ${victimTime}ms`)) - storedBefore;
    expect(ahead).toBeLessThan(storedBefore + 20_000);
    await eventually(
      async () => {
        const status = await fullStatus(first.dataDir);
        expect(status).toMatchObject({ closed: true, brokers: [{ intake: { backlogMessages: 0, throttled: [] } }] });
      },
      WAIT_MS,
      500,
    );
  });

  it('loses nothing for a fast subscriber behind a link, beside a stalled one [full]', async () => {
    await second.up('--join', JSON.parse(await command('token', 'create', '--json')).token);
    const [fast, stalled, probe] = await Promise.all([clientOf(first), clientOf(first), clientOf(second)]);
    let isLinked = false;
    let received = 0;
    let misplaced = 0;
    fast.on('message', (topic, payload) => {
      if (topic === 'burst/probe') isLinked = true;
      else if (JSON.parse(String(payload)).level !== received++ % 500) misplaced++;
    });
    await fast.subscribeAsync('burst/#', { qos: 1 });
    await stalled.subscribeAsync('burst/#', { qos: 1 });
    stalled.handleMessage = () => {};
    await eventually(
      async () => {
        await probe.publishAsync('burst/probe', '', { qos: 1 });
        expect(isLinked).toBe(true);
      },
      WAIT_MS,
      250,
    );
    const flood = await floodAt(ownBroker(second).port, { topic: 'burst/data', messagesMax: BURST });
    const { sent } = await flood.done;
    await eventually(() => expect({ received, misplaced }).toEqual({ received: sent, misplaced: 0 }), WAIT_MS, 250);
  });
});
