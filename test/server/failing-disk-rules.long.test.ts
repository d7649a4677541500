import { createConnection } from 'node:net';
import { MqttClient } from 'mqtt';
import { expect, it, onTestFinished } from 'vitest';
import { queryStore } from '../../core/site/local-mesh/store-query.ts';
import { soon } from '../integration/heater/greenhouse.ts';
import { startSite, type TestNode } from '../support/in-process/index.ts';
import { firstOf } from '../support/tier.ts';
import { WebhookReceiver } from '../support/webhook.ts';
import { connect, type Login, mqttLogin } from './served-node.ts';

async function client(node: TestNode, login: Login, heard: string[] = []) {
  const connected = await connect(node, login, { keepalive: 0 }, (_, payload) => heard.push(String(payload)));
  onTestFinished(() => void connected.end(true));
  return connected;
}

it.each(firstOf(['short of space', 'read-only']))(
  'ends motion and detects an anomaly on a disk that is %s',
  async (fault) => {
    const { node, clock } = await startSite();
    const phone = await WebhookReceiver.start();
    onTestFinished(() => phone.stop());
    const statesOf = (name: string) => phone.notifications.flatMap(({ rule, state }) => (rule === name ? state : []));
    const radio = await client(node, await node.json('device add rf --kind homeassistant'));
    const room = await client(node, await node.json('device add room'));
    const report = (temperature: number) => room.publish('mesh/v1/home/room/state', JSON.stringify({ temperature }));
    await radio.publishAsync('homeassistant/binary_sensor/pir/motion/config', '{"stat_t":"rf/pir","off_delay":20}');
    await node.cli(`alert add visitor --when binary_sensor.motion==1 --device rf.pir --webhook ${phone.url}`);
    await node.cli(`alert add odd --when anomaly --device room --webhook ${phone.url}`);
    for (let count = 0; count < 150; count++) {
      report(20 + (count % 3) / 10);
      await clock.advance(50);
    }
    radio.publish('rf/pir', 'ON');
    await soon(() => expect(statesOf('visitor')).toEqual(['firing']));

    if (fault === 'read-only') node.disk.break('EROFS');
    else node.disk.fill(50 * 1024 * 1024);
    report(20);
    // Long enough that the next alert does not count as flapping.
    await clock.advance(60_000, { stepMs: 2_000 });
    await soon(() => expect(statesOf('visitor')).toEqual(['firing', 'resolved']));
    radio.publish('rf/pir', 'ON');
    await soon(() => {
      report(60);
      expect(statesOf('odd')).toEqual(['firing']);
    });
    await clock.advance(20_000, { stepMs: 2_000 });
    await soon(() => expect(statesOf('visitor')).toEqual(['firing', 'resolved', 'firing', 'resolved']));

    node.disk.repair();
    await soon(async () => {
      const [series] = await queryStore(node.endpoints, 'SELECT last("binary_sensor.motion") FROM reading');
      expect(series?.values?.[0]?.[1]).toBe(0);
    });
    expect(statesOf('visitor')).toHaveLength(4);
  },
);

it('follows schedules and revocations after a start on a read-only disk, and runs a leave action once [full]', async () => {
  const { node, nodes, clock } = await startSite({ nodes: 2 });
  const failing = nodes[1] as TestNode;
  const [plug, removed] = [await node.json('device add fan --kind tasmota'), await node.json('device add old')];
  const heard: string[] = [];
  const subscribe = async () => {
    const connected = await soon(() => client(failing, plug, heard));
    await connected.subscribeAsync('cmnd/fan/#');
    return connected;
  };
  await (await subscribe()).publishAsync('stat/fan/POWER', 'OFF');
  await soon(() => node.cli('automation add air --switch fan --safe on --duration 1m --cron', '0 0 29 2 *'));
  const actions = ['--on-enter', 'publish cmnd/fan/Mode open', '--on-leave', 'publish cmnd/fan/Mode shut'];
  await node.cli('automation add flap --when relay==0 --device fan', ...actions);
  await soon(() => expect(heard).toContain('open'));
  await clock.advance(2_000);
  await failing.interrupt();
  await node.cli('device remove old --yes');
  failing.disk.break('EROFS');
  heard.length = 0;

  const started = failing.launch();
  await soon(async () => expect(await mqttLogin(failing, removed)).toBe(4));
  await clock.advance(100_000, { stepMs: 2_000 });
  await subscribe();
  await soon(() => expect(heard).toEqual(['OFF', 'shut']));
  await (await subscribe()).subscribeAsync('cmnd/fan/#');
  expect(heard.filter((payload) => payload !== 'OFF')).toEqual(['shut']);
  const route = { host: '127.0.0.1', port: failing.broker(0).port, localAddress: '127.0.0.2' };
  const { username, password } = plug;
  const second = new MqttClient(() => createConnection(route), { username, password, reconnectPeriod: 0 });
  onTestFinished(() => void second.end(true));
  const heardBySecond: string[] = [];
  second.on('message', (_, payload) => heardBySecond.push(String(payload)));
  // Subscribe twice. The broker sends the fan's commands for the first subscription before the second SUBACK, so they have arrived when the
  // loop ends.
  for (const filter of ['cmnd/fan/#', 'cmnd/fan/POWER']) await second.subscribeAsync(filter);
  expect(heardBySecond, 'another plug with the same account').toContain('shut');
  const guesses = Array.from({ length: 20 }, (_, at) => mqttLogin(failing, { username: 'fan', password: `${at}` }));
  expect(new Set(await Promise.all(guesses)), 'wrong, then throttled').toEqual(new Set([4, 3]));

  failing.disk.repair();
  await clock.advance(5_000);
  await started;
});
