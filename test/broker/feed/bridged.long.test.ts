import { expect, it } from 'vitest';
import { eventually } from '../../support/eventually.ts';
import { describeWithPeers } from '../../support/peers.ts';
import { Mosquitto } from '../bridge/mosquitto.ts';
import { connect, startBroker } from '../support/harness.ts';
import { Consumer, stateTopic } from './consumer.ts';

describeWithPeers('retained readings through a bridge to Mosquitto', ['mosquitto'], () => {
  it.each([
    { protocolVersion: 5 },
    { protocolVersion: 5, cleanStart: true },
    { protocolVersion: 4 },
    { protocolVersion: 4, bridgeBit: false },
  ])('enter the feed once per publication, across restarts: %j', async (options) => {
    const { port, url } = await Mosquitto.start();
    const { mqtt } = await connect(port);
    const parts = { bridges: [{ id: 'm', url, routes: [{ direction: 'in', filter: 'mesh/v1/#' }], ...options }] };
    const sent: string[] = [];
    const publish = async (payload: string): Promise<void> => {
      sent.push(payload);
      await mqtt.publishAsync(stateTopic(1), payload, { qos: 1, retain: true });
    };
    await publish('first');
    let dataDir: string | undefined;
    for (const round of [1, 2, 3]) {
      const ours = await startBroker(parts, {}, dataDir);
      dataDir = ours.dataDir;
      const replays = round === 1 || options.protocolVersion === 4 || options.cleanStart ? 1 : 0;
      await eventually(() => expect(ours.broker.bridges()).toMatchObject([{ state: 'up', received: replays }]));
      for (const payload of [sent.at(-1) as string, `new ${round}`]) await publish(payload);
      const consumer = await Consumer.at(ours.port);
      await eventually(async () => expect((await consumer.drain()).payloads).toEqual(sent));
      await ours.stop();
    }
  });
});
