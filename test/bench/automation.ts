import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import mqtt, { type MqttClient } from 'mqtt';
import { eventually } from '../support/eventually.ts';
import { lattice, TestMesh } from '../support/mesh.ts';
import { TasmotaPlug } from '../support/tasmota-plug.ts';

/* Measures the time from a sensor's publish to the plug's command, while 20 other devices keep the fetch pause running. */

const { values } = parseArgs({
  options: { nodes: { type: 'string', default: '1' }, wear: { type: 'string', default: 'normal' } },
});
const SENSORS = 4;
const ROUNDS = 10;
const nodes: TestMesh[] = [];
const clients: MqttClient[] = [];
let noise: NodeJS.Timeout | undefined;

async function cli(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await lattice(...args, '--json', '--data', (nodes[0] as TestMesh).dataDir);
  if (code !== 0) throw new Error(stderr);
  return stdout;
}

async function connect(index: number): Promise<MqttClient> {
  const node = nodes[index % nodes.length] as TestMesh;
  const { username, password } = node.endpoints;
  clients.push(await mqtt.connectAsync(`mqtt://127.0.0.1:${node.broker(0).port}`, { username, password }));
  return clients.at(-1) as MqttClient;
}

try {
  for (let index = 0; index < Number(values.nodes); index++) {
    const node = Object.assign(await TestMesh.prepare(), { command: 'serve' });
    node.configure({ broker: { wear: values.wear }, gateway: { buffer: { wear: values.wear } } });
    await node.up(...(index === 0 ? [] : ['--join', JSON.parse(await cli('token', 'create')).token]));
    nodes.push(node);
  }
  const others = await connect(0);
  noise = setInterval(
    () => others.publish(`mesh/v1/home/other-${Math.floor(Math.random() * 20)}/state`, '{"level":1}', { qos: 1 }),
    100,
  );
  const pairs = [];
  for (let index = 0; index < SENSORS; index++) {
    const plug = await TasmotaPlug.attach(await connect(index + 1), `plug-${index}`);
    const rule = ['--when', 'temperature > 30', '--device', `sensor-${index}`, '--switch', `plug-${index}`];
    await eventually(() => cli('automation', 'add', `fan-${index}`, ...rule), 30_000, 1_000);
    pairs.push({ index, plug, sensor: await connect(index) });
  }
  await sleep(nodes.length > 1 ? 10_000 : 0);
  const times: number[][] = [[], []];
  await Promise.all(
    pairs.map(async ({ index, plug, sensor }) => {
      const qos = index < SENSORS / 2 ? 0 : 1;
      for (let round = 0; round < ROUNDS; round++) {
        await sleep(500 + Math.random() * 2_000);
        const startMs = performance.now();
        sensor.publish(`mesh/v1/home/sensor-${index}/state`, JSON.stringify({ temperature: round % 2 ? 20 : 35 }), {
          qos,
        });
        await Promise.race([
          new Promise<void>((resolve) => (plug.onToggle = resolve)),
          sleep(10_000, 0, { ref: false }),
        ]);
        times[qos]?.push(Math.round(performance.now() - startMs));
      }
    }),
  );
  for (const [qos, all] of times.entries()) {
    all.sort((a, b) => a - b);
    console.log(`QoS ${qos}: median ${all[all.length >> 1]} ms, maximum ${all.at(-1)} ms, of ${all.length}`);
  }
} finally {
  clearInterval(noise);
  await Promise.all(clients.map((client) => client.endAsync(true)));
  await Promise.all(nodes.map((node) => node.destroy()));
}
