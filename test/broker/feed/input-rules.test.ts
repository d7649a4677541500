import { describe, expect, it } from 'vitest';
import { RuleHistory, ruleSpansSchema } from '../../../core/inputs/index.ts';
import type { InputsQuery } from '../../../core/protocol/index.ts';
import { eventually } from '../../support/eventually.ts';
import { accountWriter } from '../support/accounts.ts';
import { connect, credentials, startBroker, startChain } from '../support/harness.ts';
import { Consumer } from './consumer.ts';

const OPERATOR = { username: 'olga', role: 'operator' };
const SITE = { site: 'home' };

function ask(gateway: Consumer, query: Partial<InputsQuery> = {}, origin = 'b1') {
  return gateway.ask('inputs', { type: 'inputs', origin, inputs: { user: OPERATOR, ...query } });
}

function put(gateway: Consumer, topic: string, options?: object) {
  const added = options && { rule: { topic, device: 'boiler', ...options }, addedMs: 1, by: 'olga' };
  return ask(gateway, { change: { filter: topic, added } });
}

async function boiler(port: number) {
  await (await accountWriter(port))('boiler', { acl: { publish: ['boiler/#'], subscribe: [], deny: [] } });
  return (await connect(port, credentials('device', 'boiler'))).mqtt;
}

/** Each journalled payload with the metric of the rule that a gateway would apply. */
async function decodedAs(gateway: Consumer): Promise<string[]> {
  const { epoch, shards } = await gateway.state();
  const from = shards.map(({ shard }): [number, number] => [shard, 0]);
  const batch = await gateway.ask('batch', { type: 'fetch', origin: 'b1', epoch, from, waitMs: 0, rulesVersion: '' });
  const history = new RuleHistory(ruleSpansSchema.parse(batch.rules?.spans));
  return [...batch.messages].map(({ payload, sequence }) => `${payload} ${history.at(sequence)[0]?.metric}`);
}

describe("a broker's input rules", () => {
  it('lists what nothing reads, with samples for operators and within the ACL of a reader', async () => {
    const acl = [{ users: ['rita'], access: 'subscribe', deny: 'boiler/secret' }];
    const inputs = { rules: [{ topic: 'boiler/log', format: 'ignore' }] };
    const { port } = await startBroker({ acl, inputs });
    const [device, gateway] = [await boiler(port), await Consumer.at(port)];
    await device.publishAsync('boiler/flow', '54');
    await device.publishAsync('boiler/flow', '55', { qos: 1 });
    await device.publishAsync('boiler/secret', 'x'.repeat(500), { qos: 1, retain: true });
    for (const topic of ['boiler/log', 'boiler/mode/set', 'boiler/status', 'mesh/v1/home/boiler/state'])
      await device.publishAsync(topic, '1', { qos: 1 });
    await (await connect(port)).mqtt.publishAsync('notes/1', 'from an operator', { qos: 1 });
    expect((await ask(gateway)).topics).toMatchObject([
      { topic: 'boiler/flow', account: 'boiler', count: 2, sample: '55' },
      { topic: 'boiler/secret', count: 1, sample: 'x'.repeat(120) },
    ]);
    expect((await ask(gateway, { user: { username: 'rita', role: 'reader' } })).topics).toEqual([
      { topic: 'boiler/flow', account: 'boiler', count: 2, lastMs: expect.any(Number) },
    ]);
  });

  it('gives each message the rule under which it was received, also after a restart', async () => {
    const first = await startBroker(SITE);
    const [device, gateway] = [await boiler(first.port), await Consumer.at(first.port)];
    const send = (payload: string, qos: 0 | 1 = 1) => device.publishAsync('boiler/flow', payload, { qos });
    await send('1');
    await put(gateway, 'boiler/flow', { metric: 'a' });
    await send('2');
    await send('3', 0);
    await device.publishAsync('boiler/other', 'x', { qos: 1 });
    await put(gateway, 'boiler/flow', { metric: 'b' });
    await send('4');
    await put(gateway, 'boiler/flow');
    await send('5');
    await put(gateway, 'boiler/flow', { metric: 'c' });
    await first.stop();
    const { port } = await startBroker(SITE, {}, first.dataDir);
    await (await connect(port, credentials('device', 'boiler'))).mqtt.publishAsync('boiler/flow', '6', { qos: 1 });
    expect(await decodedAs(await Consumer.at(port))).toEqual(['2 a', '3 a', '4 b', '6 c']);
  });

  it('gives operators the last messages of a topic intact, from samples and from the journal', async () => {
    const { port } = await startBroker(SITE);
    const [device, gateway] = [await boiler(port), await Consumer.at(port)];
    const send = (byte: number) => device.publishAsync('boiler/frame', Buffer.from([0xff, byte]), { qos: 1 });
    for (const byte of [1, 2, 3]) await send(byte);
    await put(gateway, 'boiler/frame', { format: 'cbor' });
    for (const byte of [4, 5]) await send(byte);
    const { topics, recent = [] } = await ask(gateway, { sampled: 'boiler/+', pattern: 'boiler/f{rest}' });
    const bytes = [...topics, ...recent].map((each) => atob((each as { sampleBase64: string }).sampleBase64));
    expect(bytes).toEqual([3, 5, 4, 2, 1].map((byte) => String.fromCharCode(0xff, byte)));
    const user = { username: 'rita', role: 'reader' };
    expect(await ask(gateway, { user, sampled: '#', pattern: '#' })).not.toHaveProperty('recent');
  });

  it('replicates a rule and its removal to a broker that was not asked', async () => {
    const [first] = await startChain(2);
    const gateway = await Consumer.at(first?.port as number);
    await put(gateway, 'boiler/flow', {});
    await eventually(async () => expect((await ask(gateway, {}, 'b2')).rules).toHaveLength(1));
    await put(gateway, 'boiler/flow');
    await eventually(async () => expect((await ask(gateway, {}, 'b2')).rules).toEqual([]));
  });
});
