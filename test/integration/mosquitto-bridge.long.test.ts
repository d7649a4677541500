import { describe, expect, it, onTestFinished } from 'vitest';
import { queryStore } from '../../core/site/local-mesh/store-query.ts';
import { Mosquitto } from '../broker/bridge/mosquitto.ts';
import { connect } from '../broker/support/harness.ts';
import { eventually } from '../support/eventually.ts';
import { TestNode } from '../support/in-process/index.ts';
import { lattice } from '../support/mesh.ts';
import { describeWithPeers } from '../support/peers.ts';
import { firstOf } from '../support/tier.ts';

const PICTURE = Buffer.alloc(3_000_000, 0xff);
const sensor = (Temperature: number, more = {}): string => JSON.stringify({ ...more, DS18B20: { Temperature } });

async function prepareNode(broker: object = {}): Promise<TestNode> {
  const node = await TestNode.prepare();
  onTestFinished(() => node.destroy());
  node.configure({ broker });
  return node;
}

const portOf = (node: TestNode): number => node.broker(0).port;
const status = async ({ dataDir }: TestNode): Promise<string> => (await lattice('status', '--data', dataDir)).stdout;

/** The stored temperatures of the device whose name contains `name`, whatever prefix its bridge gives it. */
async function stored(node: TestNode, name: string): Promise<number[]> {
  const [series] = await queryStore(node.endpoints, `SELECT temperature FROM reading WHERE device =~ /${name}/`, 5_000);
  return series?.values.map(([, value]) => value as number) ?? [];
}

const deviceNamed = async (node: TestNode, name: string) =>
  (await node.json('device list')).find(({ device }: { device: string }) => device.includes(name));

/** This and the next return a function that sets up the bridge and starts Lattice. */
function mosquittoOpens(...lines: string[]) {
  return async (node: TestNode, mosquitto: Mosquitto): Promise<void> => {
    await node.up();
    const { password } = await node.json('user add old-broker --publish # --subscribe cmnd/#');
    await mosquitto.stop();
    await mosquitto.configure([
      ...['connection lattice', `address 127.0.0.1:${portOf(node)}`, 'restart_timeout 1'],
      ...['remote_username old-broker', `remote_password ${password}`, 'topic # out 1', ...lines],
    ]);
    await mosquitto.run();
  };
}

function latticeOpens(options: object) {
  return async (node: TestNode, { url }: Mosquitto): Promise<void> => {
    node.configure({
      broker: { bridges: [{ id: 'old', url, routes: [{ direction: 'in', filter: '#' }], ...options }] },
    });
    await node.up();
  };
}

describeWithPeers('a bridge with Mosquitto', ['mosquitto'], () => {
  it.each([
    ...firstOf([
      ['Mosquitto, with MQTT 3.1.1', mosquittoOpens()],
      ['Mosquitto, without try_private', mosquittoOpens('try_private false')],
      ['Mosquitto, with MQTT 5', mosquittoOpens('bridge_protocol_version mqttv50')],
      ['Mosquitto, with a clean session', mosquittoOpens('cleansession true')],
    ] as const),
    ...firstOf([
      ['Lattice, with MQTT 5', latticeOpens({})],
      ['Lattice, with MQTT 3.1.1', latticeOpens({ protocolVersion: 4 })],
      ['Lattice, without the bridge bit', latticeOpens({ protocolVersion: 4, bridgeBit: false })],
    ] as const),
  ])('opened by %s, stores each reading once, and reports what it does not store', async (_, bridge) => {
    const [node, mosquitto] = [await prepareNode(), await Mosquitto.start()];
    const publish = async (topic: string, payload: string | Buffer, retain = true): Promise<void> => {
      const { mqtt } = await connect(mosquitto.port);
      await mqtt.publishAsync(topic, payload, { qos: 1, retain });
      await mqtt.endAsync();
    };
    /** Waits for all earlier messages. They are repeated, since the bridge may not have connected yet. */
    let round = 0;
    const drain = async (): Promise<void> => {
      round += 1;
      await eventually(async () => {
        await publish('tele/marker/SENSOR', sensor(round), false);
        expect(await stored(node, 'marker')).toContain(round);
      });
    };
    const hourAgoS = Math.floor(Date.now() / 1_000) - 3_600;
    await publish('tele/dead/LWT', 'Online');
    await publish('tele/dead/SENSOR', sensor(1));
    await publish('tele/live/SENSOR', sensor(2));
    await publish('tele/dated/SENSOR', sensor(3, { Epoch: hourAgoS }));
    // Tasmota's local time of an hour ago looks like the present in another zone.
    const Time = new Date(hourAgoS * 1_000).toLocaleString('sv').replace(' ', 'T');
    await publish('tele/local/SENSOR', sensor(3, { Time }));
    await publish(
      'homeassistant/sensor/shed/air/config',
      JSON.stringify({ stat_t: 'shed/sensor/temperature/state', unit_of_meas: '°F' }),
    );
    await publish('garden/pump', '17');
    await bridge(node, mosquitto);
    await drain();
    expect(await stored(node, 'dead')).toEqual([]);
    expect(await stored(node, 'dated')).toEqual([3]);
    expect(await deviceNamed(node, 'dated')).toMatchObject({ lastSeenMs: hourAgoS * 1_000 });
    expect(await deviceNamed(node, 'local')).toMatchObject({ lastSeenMs: hourAgoS * 1_000 });

    await publish('garden/snapshot', PICTURE, false);
    await publish('garden/valve', 'open', false);
    await publish('tele/dead/SENSOR', sensor(4));
    await publish('tele/live/SENSOR', sensor(2));
    await publish('shed/sensor/temperature/state', '41', false);
    await eventually(async () => expect(await stored(node, 'shed')).toEqual([5]));
    expect(await node.cli('input list')).toMatch('garden/pump');
    await eventually(async () => expect(await status(node)).toMatch(/"garden\/snapshot" was dropped.*packetBytesMax/));
    expect(await status(node)).toMatch(/old retained messages as new readings: \d+.*Unread.*garden\/valve/s);
    const { lastSeenMs } = await deviceNamed(node, 'dead');

    await mosquitto.stop();
    await mosquitto.run();
    await drain();
    await publish('tele/live/SENSOR', sensor(2));
    await drain();
    await node.interrupt();
    await publish('tele/live/SENSOR', sensor(5));
    await node.up();
    await drain();
    await publish('tele/live/SENSOR', sensor(5));
    await drain();
    await eventually(async () => expect(await stored(node, 'live')).toEqual([2, 2, 5, 5]));
    expect([await stored(node, 'dead'), await stored(node, 'dated')]).toEqual([[4], [3]]);
    expect(await deviceNamed(node, 'dead')).toMatchObject({ lastSeenMs });
  });
});

describe('a device that Mosquitto served', () => {
  it('is named in status while it keeps its factory login, and stays connected after an oversized message', async () => {
    const node = await prepareNode({ allowAnonymous: true });
    await node.up();
    const { username, password } = await node.json('device add camera --kind tasmota');
    const factory = { clientId: 'DVES_1A2B3C', username: 'DVES_USER', password: 'DVES_PASS' };
    await expect(connect(portOf(node), factory)).rejects.toThrow(/Bad user/);
    await expect(connect(portOf(node), { ...factory, clientId: 'b', username: 'hunter2' })).rejects.toThrow(/Bad user/);

    const old = await connect(portOf(node), { username, password });
    const modern = await connect(portOf(node), { username, password, protocolVersion: 5 });
    for (const qos of [0, 1, 2] as const) {
      await old.mqtt.publishAsync('tele/camera/SNAPSHOT', PICTURE, { qos });
      await old.mqtt.publishAsync('tele/camera/SENSOR', sensor(qos), { qos: 1 });
    }
    // MQTT.js would refuse the message itself, which small clients do not.
    delete modern.mqtt.serverProperties?.maximumPacketSize;
    await expect(modern.mqtt.publishAsync('tele/camera/SNAPSHOT', PICTURE, { qos: 1 })).rejects.toThrow(/Quota/);
    await modern.mqtt.publishAsync('tele/camera/SENSOR', sensor(3), { qos: 1 });
    await eventually(async () => expect(await stored(node, 'camera')).toEqual([0, 1, 2, 3]));
    const dropped = /30000\d\d bytes from "camera" on "tele\/camera\/SNAPSHOT" was dropped.*limits.packetBytesMax/;
    expect(await node.cli('device show camera')).toMatch(dropped);
    await eventually(async () => expect(await status(node)).toMatch(dropped));
    const text = await status(node);
    expect(text).toMatch(/127\.0\.0\.1 cannot connect: its username DVES_USER.*MqttUser 0/);
    expect(text).not.toContain('hunter2');
  });
});
