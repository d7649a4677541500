import { spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { MqttClient } from 'mqtt';
import { eventually } from '../../../cli/clients/eventually.ts';
import { freePort } from '../../support/free-port.ts';
import { PEER_PATH } from '../../support/peers.ts';
import { untilListening } from '../broker/side.ts';
import { startSite } from '../fleet/site.ts';
import { endWithParent } from '../processes.ts';

export const SENSOR_TOPIC = 'mesh/v1/home/hall/state';
/** How long a joined node gets to take over its shards. */
const JOIN_MS = 8_000;

/** One or two brokers. The sensor and the plug connect to the first. */
export interface Site {
  ports: number[];
  login: { username?: string; password?: string };
  decodedTopic: string;
  /** Makes the plug `lamp` follow the sensor. */
  addRule(connect: () => Promise<MqttClient>): Promise<unknown>;
  stop(): Promise<unknown>;
}

export async function startServe(
  folder: string,
  { wear, ...options }: { nodes: number; wear: string; entry?: string; env?: Record<string, string> },
): Promise<Site> {
  const site = await startSite(folder, { ...options, settings: { broker: { wear }, gateway: { buffer: { wear } } } });
  if (options.nodes > 1) await sleep(JOIN_MS);
  const rule = ['light', '--when', 'motion == true', '--device', 'hall', '--switch', 'lamp'];
  return {
    ports: site.nodePorts,
    login: { username: site.username, password: site.password },
    decodedTopic: '$readings/home/hall',
    addRule: () => eventually(() => site.command('automation', 'add', ...rule), 30_000, 1_000),
    stop: () => site.stop(),
  };
}

export async function startMosquitto(folder: string, brokers: number): Promise<Site> {
  const ports: number[] = [];
  const stops: (() => void)[] = [];
  while (ports.length < brokers) {
    const port = await freePort();
    const bridge = ports.map((first) => `connection first\naddress 127.0.0.1:${first}\ntopic mesh/# in 1\n`).join('');
    const file = join(folder, `${port}.conf`);
    writeFileSync(file, `listener ${port} 127.0.0.1\nallow_anonymous true\nset_tcp_nodelay true\n${bridge}`);
    const child = spawn('mosquitto', ['-c', file], { stdio: 'ignore', env: { ...process.env, PATH: PEER_PATH } });
    child.once('exit', endWithParent(child.pid as number));
    stops.push(() => child.kill('SIGKILL'));
    await untilListening(port);
    ports.push(port);
  }
  const decodedTopic = 'decoded/hall';
  return {
    ports,
    login: {},
    decodedTopic,
    async addRule(connect) {
      const rule = await connect();
      rule.on('message', (_, payload) => {
        rule.publish('cmnd/lamp/POWER', JSON.parse(payload.toString()).motion ? 'ON' : 'OFF');
        rule.publish(decodedTopic, payload);
      });
      await rule.subscribeAsync(SENSOR_TOPIC, { qos: 1 });
    },
    stop: async () => stops.map((stop) => stop()),
  };
}
