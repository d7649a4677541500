import { expect, it, onTestFinished } from 'vitest';
import { Mosquitto } from '../broker/bridge/mosquitto.ts';
import { connect as connectTo } from '../broker/support/harness.ts';
import { connect } from '../server/served-node.ts';
import { eventually } from '../support/eventually.ts';
import { startSite, type TestNode } from '../support/in-process/index.ts';
import { describeWithPeers } from '../support/peers.ts';
import { firstOf } from '../support/tier.ts';

type Login = { username: string; password: string };

const tasmota = (Temperature: number) => ({ AM2301: { Temperature }, TempUnit: 'C' });
const textOf = (body: object | string) => (typeof body === 'string' ? body : JSON.stringify(body));

function helpers(node: TestNode) {
  const names = async () => (await node.json('device list')).map(({ device }: { device: string }) => device).sort();
  const reads = (device: string, temperature: number) =>
    eventually(async () =>
      expect(await node.json(`device show ${device}`)).toMatchObject({ metrics: { temperature } }),
    );
  const alerts = (...devices: string[]) =>
    eventually(async () =>
      expect((await node.json('alert list')).active).toMatchObject(devices.map((device) => ({ device }))),
    );
  const publisher = async (login: Login) => {
    const client = await connect(node, login, { keepalive: 0 });
    onTestFinished(() => client.endAsync(true));
    return (topic: string, body: object | string) => client.publishAsync(topic, textOf(body), { qos: 1 });
  };
  return { names, reads, alerts, publisher };
}

/** Publishes at Mosquitto. Only discovery messages are retained. */
async function publisherAt({ port }: Mosquitto) {
  const { mqtt } = await connectTo(port, {});
  return (topic: string, body: object | string) =>
    mqtt.publishAsync(topic, textOf(body), { qos: 1, retain: topic.endsWith('/config') });
}

describeWithPeers('devices behind a bridge', ['mosquitto'], () => {
  async function bridgeIn(node: TestNode, { username, password }: Login, filter = 'tele/#') {
    const lines = [
      `address 127.0.0.1:${node.broker(0).port}`,
      `remote_username ${username}`,
      `remote_password ${password}`,
    ];
    const mosquitto = await Mosquitto.start([
      'allow_anonymous true',
      `connection ${username}`,
      ...lines,
      `topic ${filter} out 1`,
    ]);
    const { mqtt } = await connectTo(mosquitto.port, {});
    await new Promise((resolve) => {
      mqtt.on('message', (_, state) => String(state) === '1' && resolve(0)).subscribe('$SYS/broker/connection/+/state');
    });
    return publisherAt(mosquitto);
  }

  it('keep their names over a bridge that Lattice opens, unless it has stored prefixed ones', async () => {
    const mosquitto = await Mosquitto.start();
    const bridge = (id: string, filter: string) => ({
      id,
      url: mosquitto.url,
      protocolVersion: 4,
      routes: [{ direction: 'in', filter }],
    });
    const bridges = [bridge('ttn', 'v3/orchard@ttn/devices/+/up'), bridge('barn', 'tele/#')];
    const { node } = await startSite({ settings: { broker: { bridges } } });
    const { reads, alerts, publisher } = helpers(node);
    const [remote, local] = [await publisherAt(mosquitto), await publisher(node.endpoints)];
    await node.cli('alert add frost --device row-* --when', 'temperature < 1');
    await local('mesh/v1/home/_bridge-barn.fan-0a1b2c3d/state', { temperature: 5 });
    await reads('_bridge-barn.fan-0a1b2c3d', 5);

    const uplink = { end_device_ids: { device_id: 'row-1' }, uplink_message: { decoded_payload: { temperature: -2 } } };
    await eventually(async () => {
      await remote('v3/orchard@ttn/devices/row-1/up', uplink);
      await remote('tele/plug/SENSOR', tasmota(20));
      expect(await node.cli('device list')).toMatch(/_bridge-barn\.plug-\w{8}.*\brow-1\b/s);
    });
    await alerts('row-1');
  });

  it("keep their names over Mosquitto's bridge and after moving, and take no other device's", async () => {
    const { node } = await startSite();
    const { names, reads, publisher } = helpers(node);
    await node.json('device add zigbee --kind zigbee2mqtt');
    await (await publisher(await node.json('device add fridge --kind tasmota')))('tele/fridge/SENSOR', tasmota(4));
    await reads('fridge', 4);
    const remote = await bridgeIn(node, await node.json('user add old-broker --publish # --subscribe cmnd/#'));
    for (const device of ['plug', 'fridge', 'zigbee.lamp']) await remote(`tele/${device}/SENSOR`, tasmota(20));
    for (const device of ['plug', 'old-broker.fridge', 'old-broker.zigbee.lamp']) await reads(device, 20);
    await reads('fridge', 4);

    await (await publisher(await node.json('device add plug --kind tasmota')))('tele/plug/SENSOR', tasmota(21));
    await reads('plug', 21);
    await remote('tele/plug/LWT', 'Offline');
    await remote('tele/fridge/SENSOR', tasmota(22));
    await reads('old-broker.fridge', 22);
    expect(await names()).toEqual(['fridge', 'old-broker.fridge', 'old-broker.zigbee.lamp', 'plug', 'zigbee']);
    expect((await node.json('device show plug')).availability).not.toBe('offline');
  });

  it.each(firstOf(['Lattice', 'Mosquitto']))(
    'are read by discovery and by rules over a bridge that %s opens',
    async (opener) => {
      const mosquitto = opener === 'Lattice' ? await Mosquitto.start() : undefined;
      const bridge = {
        id: 'barn',
        url: mosquitto?.url,
        protocolVersion: 4,
        routes: [{ direction: 'in', filter: '#' }],
      };
      const announce = async (publish: Awaited<ReturnType<typeof publisherAt>>) => {
        const device = { identifiers: ['porch'] };
        const heat = { device, state_topic: 'diy/heat', device_class: 'temperature', unit_of_measurement: '°F' };
        await publish('homeassistant/sensor/porch/heat/config', heat);
        await publish('homeassistant/binary_sensor/porch/pir/config', { device, state_topic: 'diy/pir', off_delay: 1 });
        const own = { device: { identifiers: ['echo'] }, state_topic: 'homeassistant/lattice/home/echo' };
        await publish('homeassistant/sensor/lattice_home_echo/level/config', own);
        return publish;
      };
      const early = mosquitto && (await announce(await publisherAt(mosquitto)));
      const { node } = await startSite({ settings: { broker: { bridges: mosquitto ? [bridge] : [] } } });
      const { names, reads } = helpers(node);
      const remote = early ?? (await announce(await bridgeIn(node, await node.json('user add barn --publish #'), '#')));
      const metrics = async () => (await node.json('device show porch')).metrics;
      await eventually(async () => {
        await remote('homeassistant/lattice/home/echo', '1');
        await remote('diy/heat', '41');
        await remote('yard/tank', { temperature: 3 });
        expect(await metrics()).toEqual({ temperature: 5 });
      });
      await remote('diy/pir', 'ON');
      await eventually(async () => expect(await metrics()).toEqual({ temperature: 5, 'binary_sensor.pir': false }));
      expect((await node.json('input list')).unread).toMatchObject([{ topic: 'yard/tank' }]);

      const previewed = async (options: string) =>
        (await node.json(`input add ${options}`)).previews[0].result.devices[0].device;
      expect(await previewed('yard/tank --dry-run')).toBe('barn');
      expect(await previewed('yard/{device}')).toBe('tank');
      expect((await node.json('decode yard/tank {"level":1} --account barn')).devices).toMatchObject([
        { device: 'tank' },
      ]);
      await remote('yard/tank', { temperature: 4 });
      await reads('tank', 4);
      expect(await names()).toEqual(['porch', 'tank']);
    },
  );

  it('keep the prefix of a login that no operator declared a bridge, also once it is', async () => {
    const { node } = await startSite();
    const { reads } = helpers(node);
    const plain = await bridgeIn(node, await node.json('user add shed --role client --publish tele/#'));
    const declared = await bridgeIn(node, await node.json('user add shop --role client --publish tele/# --bridge'));
    await Promise.all([plain('tele/pump/SENSOR', tasmota(1)), declared('tele/till/SENSOR', tasmota(2))]);
    await Promise.all([reads('shed.pump', 1), reads('till', 2)]);
    await node.cli('device rename shed.pump well');
    await node.cli('user set shed --bridge');
    await node.cli('user set shop --no-bridge');
    for (const device of ['pump', 'fan']) await plain(`tele/${device}/SENSOR`, tasmota(3));
    for (const device of ['till', 'door']) await declared(`tele/${device}/SENSOR`, tasmota(4));
    await Promise.all([reads('well', 3), reads('shed.fan', 3), reads('till', 4), reads('shop.door', 4)]);
    const decoded = await node.json('decode tele/pump/SENSOR --account shed', textOf(tasmota(1)));
    expect(decoded.devices).toMatchObject([{ device: 'well' }]);

    // The manual's way to drop the prefix.
    const renewed = await bridgeIn(node, await node.json('user add shed2 --role client --publish tele/# --bridge'));
    await renewed('tele/fan/SENSOR', tasmota(5));
    await reads('fan', 5);
    await node.cli('device merge shed.fan fan --keep new --yes');
    await renewed('tele/fan/SENSOR', tasmota(6));
    await reads('fan', 6);
  });
});

it('stores a Bluetooth sensor that two OpenMQTTGateways hear as one device', async () => {
  const { node } = await startSite();
  const { names, reads, alerts, publisher } = helpers(node);
  const receiver = async (name: string, options: string) => {
    const publish = await publisher(await node.json(`device add ${name} ${options}`));
    return (tempc: number) => publish(`home/${name}/BTtoMQTT/A4C138AABBCC`, { model_id: 'LYWSD03MMC', tempc });
  };
  const [shed, hall] = [
    await receiver('shed', '--kind openmqttgateway'),
    await receiver('hall', '--kind openmqttgateway'),
  ];
  const other = await receiver('other', '--publish home/other/#');
  await node.cli('alert add frost --when', 'temperature < 1');
  await shed(5);
  await hall(-1);
  await other(9);
  await Promise.all([reads('shed.A4C138AABBCC', -1), reads('other.A4C138AABBCC', 9)]);
  await alerts('shed.A4C138AABBCC');

  await node.cli('device rename shed.A4C138AABBCC cellar');
  await node.cli('device remove shed --yes');
  await hall(-3);
  await reads('cellar', -3);
  expect(await names()).toEqual(['cellar', 'hall', 'other', 'other.A4C138AABBCC']);
});

it.each(firstOf(['new', 'old']))("keeps each receiver's readings in a merged sensor (--keep %s)", async (keep) => {
  const { node } = await startSite();
  const { names, reads, alerts, publisher } = helpers(node);
  const receivers = [];
  for (const name of ['a', 'b', 'c']) {
    const publish = await publisher(await node.json(`device add ${name} --kind rtl_433`));
    receivers.push((temperature_C: number) =>
      publish(`rtl_433/${name}/events`, { model: 'Nexus-TH', id: 7, temperature_C }),
    );
  }
  await node.cli('alert add frost --when', 'temperature < 1');
  for (const hears of receivers) await hears(0);
  await alerts('a.Nexus-TH.7', 'b.Nexus-TH.7', 'c.Nexus-TH.7');
  await node.cli('metric set b.Nexus-TH.7 temperature --offset -10');
  const merge = async (old: string, to: string): Promise<string> =>
    (await node.json(`device merge ${old} ${to} --keep ${keep} --interleave --yes`)).device;
  const merged = await merge(await merge('a.Nexus-TH.7', 'b.Nexus-TH.7'), 'c.Nexus-TH.7');
  await node.cli(`device rename ${merged} garden`);
  for (const [index, hears] of receivers.entries()) {
    await hears(index + 1);
    await reads('garden', index - 9);
  }
  expect(await names()).toEqual(['a', 'b', 'c', 'garden']);
  await alerts('garden');
});
