import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { eventually } from '../support/eventually.ts';
import { describeWithPeers } from '../support/peers.ts';
import { watchedSite } from './watched-site.ts';

/** A second of I/Q samples at 250 kHz, in which a Nexus thermometer (id 90, channel 1, 50 %) sends its frame 12 times. */
function signalOf(temperatureCel: number): Buffer {
  const frame = BigInt(`0x5a8${((temperatureCel * 10) & 0xfff).toString(16).padStart(3, '0')}f32`);
  const gapsUs = [...frame.toString(2).padStart(36, '0')]
    .map((bit): number => (bit === '1' ? 2_000 : 1_000))
    .concat(4_000);
  const silence = (us: number): Buffer => Buffer.alloc(us / 2, 128);
  const pulses = gapsUs.flatMap((us) => [Buffer.alloc(250, 230), silence(us)]);
  return Buffer.concat([silence(100_000), ...Array(12).fill(pulses).flat(), silence(600_000)]);
}

/** Runs the command with an rtl_tcp server in place of the radio. */
async function startReceiver(command: string) {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const child = spawn('sh', ['-c', `exec ${command} -d rtl_tcp:127.0.0.1:${(server.address() as AddressInfo).port}`]);
  const closed = once(child, 'close');
  let log = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (log += chunk));
  let idle: NodeJS.Timeout | undefined;
  const stop = async (): Promise<void> => {
    clearInterval(idle);
    child.kill('SIGKILL');
    server.close();
    await closed;
  };
  onTestFinished(stop);
  const [radio] = await once(server, 'connection');
  radio.on('error', () => {}).resume();
  radio.write(Buffer.from('RTL0\0\0\0\x05\0\0\0\0'));
  // rtl_433 serves its outputs only while samples arrive, and exits without them.
  idle = setInterval(() => radio.write(Buffer.alloc(262_144, 128)), 100);
  const hear = (temperatureCel: number) => () => new Promise((done) => radio.write(signalOf(temperatureCel), done));
  return { hear, stop, log: () => log };
}

describeWithPeers('rtl_433', ['rtl_433'], () => {
  it.each(['influxdb', 'rtl_433'])('raises an alert with the command that --kind %s prints', async (kind) => {
    const { node, names, expectShown, expectAlert } = await watchedSite();
    const command = /rtl_433 -.*/.exec(await node.cli(`device add radio --kind ${kind}`))?.[0] as string;
    let receiver = await startReceiver(command);
    await expectShown('radio.Nexus-TH.1.90', -18.5, receiver.hear(-18.5));
    await node.cli('device rename radio.Nexus-TH.1.90 freezer --yes');
    await expectShown('freezer', 9, receiver.hear(9));
    await expectAlert('freezer', 'firing');

    await receiver.stop();
    receiver = await startReceiver(`${command} -C customary`);
    await expectShown('freezer', 5, receiver.hear(5));
    await expectAlert('freezer', 'resolved');

    await node.interrupt();
    await node.up();
    await expectShown('freezer', 4, receiver.hear(4));
    expect(await names()).toEqual(['freezer', 'radio']);

    await node.cli('device remove radio --yes');
    await eventually(async () => {
      await receiver.hear(3)();
      expect(receiver.log()).toMatch(/HTTP code: 401|MQTT Connection error: [45]/);
    });
    await node.cli('device remove freezer --yes');
    await eventually(async () => expect(await names()).toEqual([]));
  });
});
