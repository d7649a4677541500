import { expect, it } from 'vitest';
import { eventually } from '../../../support/eventually.ts';
import { freePorts } from '../../../support/free-port.ts';
import { connect, startBroker } from '../../support/harness.ts';

it('a shared subscription gets nothing that a filter of the link holds back; members on this side get it', async () => {
  const [here, there] = await freePorts(2);
  const peer = (id: string, port: number | undefined) => ({ id, host: '127.0.0.1', port });
  const toLast = { ...peer('b2', there), exports: ['mesh/v1/home/open/#'] };
  const first = await startBroker({ id: 'b1', links: { listen: { port: here }, peers: [toLast] } });
  const last = await startBroker({ id: 'b2', links: { listen: { port: there }, peers: [peer('b1', here)] } });
  await eventually(() => expect(first.broker.reachable()).toEqual(['b2']));
  await eventually(() => expect(last.broker.reachable()).toEqual(['b1']));
  const filter = '$share/g/mesh/v1/home/+/state';
  const away = { clientId: 'away', clean: false };
  const member = await connect(first.port, away);
  await member.mqtt.subscribeAsync(filter, { qos: 1 });
  await member.mqtt.endAsync();
  const outside = await connect(last.port);
  await outside.mqtt.subscribeAsync(filter, { qos: 1 });
  const publisher = await connect(first.port);
  for (const qos of [0, 1] as const) {
    await publisher.mqtt.publishAsync('mesh/v1/home/closed/state', `closed ${qos}`, { qos });
    await publisher.mqtt.publishAsync('mesh/v1/home/open/state', `open ${qos}`, { qos });
  }
  await eventually(() => expect(outside.payloads('mesh/v1/home/open/state')).toHaveLength(2));
  expect(outside.payloads('mesh/v1/home/closed/state')).toEqual([]);
  const back = await connect(first.port, away);
  await eventually(() => expect(back.payloads()).toEqual(['closed 1']));
});
