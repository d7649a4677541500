import { expect, it, onTestFinished } from 'vitest';
import { eventually } from '../support/eventually.ts';
import { startSite } from '../support/in-process/index.ts';
import { connect } from './served-node.ts';

const OWN = 'mesh/v1/home/tank';

it.each([
  { kind: 'Lattice', will: [`${OWN}/availability`, 'offline'], reading: [`${OWN}/state`, '{"level":1}'] },
  { kind: 'Tasmota', will: ['tele/tank/LWT', 'Offline'], reading: ['tele/tank/SENSOR', '{"ENERGY":{"Power":1}}'] },
])('a $kind device is online again when it reports after a will, but not for an earlier reading', async (device) => {
  const { node, clock } = await startSite();
  const client = await connect(node, node.endpoints, { keepalive: 0 });
  onTestFinished(() => client.endAsync(true));
  const send = async ([topic, payload]: string[]) => {
    client.publish(topic as string, payload as string, { qos: 1 });
    await clock.advance(100);
  };
  const availability = async () => (await node.json('device show tank')).availability;
  await send(device.reading);
  await send(device.will);
  await send(device.reading);
  await clock.advance(10_000);
  await eventually(async () => expect(await availability()).toBe('offline'));
  await send(device.reading);
  await clock.advance(2_000);
  expect(await availability()).toBe('online');
});
