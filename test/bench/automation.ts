import { setTimeout as sleep } from 'node:timers/promises';
import mqtt, { type MqttClient } from 'mqtt';
import { eventually } from '../../cli/clients/eventually.ts';
import { lattice, TestMesh } from '../support/mesh.ts';
import { TasmotaPlug } from '../support/tasmota-plug.ts';
import { median } from './figures.ts';
import { FLAG, readOptions, TEXT, wholeNumber } from './program.ts';
import { figureOf, tellFigures } from './tell.ts';

const HELP = `npm run bench:automation [-- OPTIONS]

Measures the time from a sensor's publish to a simulated Tasmota plug's command on \`lattice serve\`, while 20 other devices report.
With several nodes, each sensor and its plug connect to different ones. There is no peer. Exit code 1 when the goal is missed.

  --nodes N     default: 1
  --low-wear    run the nodes with wear: low
  --quick       8 commands for each QoS instead of 20
  --json        ends in one line of figures
  --help        this text`;

const options = readOptions(HELP, { nodes: TEXT, 'low-wear': FLAG, quick: FLAG });
const nodeCount = wholeNumber('nodes', options.nodes, 1);
const wear = options['low-wear'] ? 'low' : 'normal';
const GOAL_MS = 1_000;
const SENSORS = 4;
const ROUNDS = options.quick ? 4 : 10;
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
  for (let index = 0; index < nodeCount; index++) {
    const node = Object.assign(await TestMesh.prepare(), { command: 'serve' });
    node.configure({ broker: { wear }, gateway: { buffer: { wear } } });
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
  const figures = times.flatMap((all, qos) => [
    figureOf(`QoS ${qos}: median`, median(all), 'ms'),
    figureOf(`QoS ${qos}: maximum`, Math.max(...all), 'ms', `under ${GOAL_MS}`, Math.max(...all) < GOAL_MS),
  ]);
  tellFigures('automation', figures, options.json, { nodes: nodeCount, wear });
} finally {
  clearInterval(noise);
  await Promise.all(clients.map((client) => client.endAsync(true)));
  await Promise.all(nodes.map((node) => node.destroy()));
}
