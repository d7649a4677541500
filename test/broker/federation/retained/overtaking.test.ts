import { expect, it } from 'vitest';
import { eventually } from '../../../support/eventually.ts';
import { FaultProxy } from '../../../support/fault-proxy.ts';
import { freePorts } from '../../../support/free-port.ts';
import { cleanup, connect, startBroker } from '../../support/harness.ts';

it('a comparison does not overtake the stream: each retained message that waited for a link arrives, not the last alone', async () => {
  const [linkPort = 0] = await freePorts(1);
  const proxy = await FaultProxy.open(linkPort);
  cleanup(() => proxy.close());
  proxy.cut();
  const peers = [{ id: 'b1', host: '127.0.0.1', port: 1 }];
  const there = await startBroker({ id: 'b2', links: { listen: { port: linkPort }, peers } });
  const toThere = { id: 'b2', host: '127.0.0.1', port: proxy.port };
  const here = await startBroker({ id: 'b1', links: { compresses: false, peers: [toThere] } });
  const [before, topic] = ['mesh/v1/home/d1/meta', 'mesh/v1/home/d1/state'];
  const reader = await connect(there.port);
  await reader.mqtt.subscribeAsync([before, topic], { qos: 1 });
  const writer = await connect(here.port);
  for (let i = 0; i < 30; i++) await writer.mqtt.publishAsync(before, Buffer.alloc(100_000), { qos: 1 });
  for (const text of ['1', '2', '3']) await writer.mqtt.publishAsync(topic, text, { qos: 1, retain: true });
  proxy.mend();
  proxy.impair({ bytesPerSecondMax: 1_500_000 });
  await eventually(() => expect(reader.payloads(before)).toHaveLength(30));
  await eventually(() => expect(reader.payloads(topic)).toEqual(['1', '2', '3']));
});
