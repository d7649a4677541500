import { expect, it } from 'vitest';
import { connect, OPERATOR, startBroker } from '../../support/harness.ts';

it('asks a zigbee2mqtt bridge that subscribes for its names, and no other client', async () => {
  const { broker } = await startBroker();
  const heard: string[] = [];
  for (const topic of ['zigbee2mqtt/status', 'other/bridge/state', 'zigbee2mqtt/bridge/state']) {
    const { mqtt: client } = await connect(broker.addresses.port, { ...OPERATOR, will: { topic, payload: 'offline' } });
    client.on('message', (request, body) => heard.push(`${topic}: ${request} ${body}`));
    await client.subscribeAsync(topic.replace(/\/.*/, '/#'));
  }
  await expect
    .poll(() => heard)
    .toEqual(['zigbee2mqtt/bridge/state: zigbee2mqtt/bridge/request/permit_join {"time":0}']);
});
