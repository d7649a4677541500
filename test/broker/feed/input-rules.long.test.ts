import { expect, it } from 'vitest';
import { ruleSpansSchema } from '../../../core/inputs/index.ts';
import type { InputsQuery } from '../../../core/protocol/index.ts';
import { accountWriter } from '../support/accounts.ts';
import { connect, credentials, startBroker } from '../support/harness.ts';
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

it('keeps a replaced codec only for unstored messages, and rejects those beyond the limit', async () => {
  const { port } = await startBroker(SITE);
  const [device, gateway] = [await boiler(port), await Consumer.at(port)];
  const save = (version: number) => put(gateway, 'boiler/a', { format: 'codec', codec: `${version}`.padEnd(400_000) });
  for (const version of [1, 2, 3, 4]) {
    await save(version);
    await device.publishAsync('boiler/a', 'x', { qos: 1 });
  }
  const codecs = async () => {
    const { epoch } = await gateway.state();
    const { rules } = await gateway.ask('batch', { type: 'fetch', origin: 'b1', epoch, from: [], waitMs: 0 });
    return ruleSpansSchema.parse(rules?.spans).map(({ rule }) => rule.codec?.trim());
  };
  expect(await codecs()).toEqual([expect.stringContaining('replaced too often'), '2', '3', '4']);
  await gateway.commitAll();
  expect((await save(5)).rules).toMatchObject([{ rule: { codec: expect.stringMatching(/^sha256:\w{64}$/) } }]);
  expect(await codecs()).toEqual(['5']);
});
