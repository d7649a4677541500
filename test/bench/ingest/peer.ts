import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, writeFile } from 'node:fs/promises';
import { userInfo } from 'node:os';
import { join } from 'node:path';
import { freePort } from '../../support/free-port.ts';
import { PEER_PATH } from '../../support/peers.ts';
import { untilListening } from '../broker/side.ts';
import { endWithParent } from '../processes.ts';
import { flowOf } from './node-red.ts';
import type { Side } from './side.ts';

const DATABASE = 'readings';
const GLUE = join(import.meta.dirname, '../fleet/glue.js');
/** Mosquitto settings for the lean stack. Without them, it drops messages once the glue script is 1,000 behind. */
const LEAN = ['max_queued_messages 0', 'max_inflight_messages 1000', 'set_tcp_nodelay true'];

/**
 * Starts Mosquitto, Node-RED and InfluxDB on loopback, with their documented starter settings and no authentication. Without
 * `nodeRed` it starts the lean stack: a short script instead of Node-RED, and no logs or limits. `settings` are the first lines of
 * Mosquitto's configuration.
 */
export async function startPeer(folder: string, nodeRed?: string, settings: readonly string[] = []): Promise<Side> {
  await mkdir(folder, { recursive: true });
  const [mqttPort, influxPort, influxRpcPort, nodeRedPort] = [
    await freePort(),
    await freePort(),
    await freePort(),
    await freePort(),
  ];
  const mosquittoFile = join(folder, 'mosquitto.conf');
  // Started as root, Mosquitto would switch to a user who cannot read the file.
  const mosquitto = [
    ...settings,
    `listener ${mqttPort} 127.0.0.1`,
    'allow_anonymous true',
    `user ${userInfo().username}`,
  ];
  if (nodeRed === undefined) mosquitto.push(...LEAN);
  await writeFile(mosquittoFile, `${mosquitto.join('\n')}\n`);
  const influxFile = join(folder, 'influxdb.toml');
  await writeFile(influxFile, influxConfig(folder, influxPort, influxRpcPort, nodeRed !== undefined));
  const flowFile = join(folder, 'flows.json');
  await writeFile(flowFile, JSON.stringify(flowOf(mqttPort, influxPort, DATABASE)));

  const servers = [start('mosquitto', ['-c', mosquittoFile]), start('influxd', ['-config', influxFile])];
  const side: Side = {
    name: `Mosquitto, ${nodeRed === undefined ? 'glue' : 'Node-RED'} and InfluxDB`,
    ports: [mqttPort],
    get pids() {
      return servers.map(({ pid }) => pid as number);
    },
    store: { url: `http://127.0.0.1:${influxPort}`, db: DATABASE },
    // Dummy credentials, which are not checked.
    username: 'bench',
    password: '',
    stop: async () => {
      await Promise.all(servers.map(end));
    },
  };
  await Promise.all([untilListening(mqttPort), untilListening(influxPort)]);
  await fetch(`${side.store.url}/query`, {
    method: 'POST',
    body: new URLSearchParams({ q: `CREATE DATABASE ${DATABASE}` }),
  });
  if (nodeRed === undefined) {
    servers.push(start(process.execPath, [GLUE, String(mqttPort), `${side.store.url}/write?db=${DATABASE}`]));
    return side;
  }
  const entry = join(nodeRed, 'node_modules', 'node-red', 'red.js');
  const args = [
    entry,
    '--userDir',
    join(folder, 'node-red'),
    '--port',
    String(nodeRedPort),
    '-D',
    'uiHost=127.0.0.1',
    flowFile,
  ];
  servers.push(start(process.execPath, args));
  return side;
}

function start(program: string, args: readonly string[]): ChildProcess {
  const child = spawn(program, args, { stdio: 'ignore', env: { ...process.env, PATH: PEER_PATH } });
  child.once('exit', endWithParent(child.pid as number));
  return child;
}

async function end(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const exited = once(child, 'exit');
  child.kill('SIGKILL');
  await exited;
}

/** InfluxDB's defaults, apart from folders, ports and usage reporting. */
function influxConfig(folder: string, httpPort: number, rpcPort: number, isLogging: boolean): string {
  return `reporting-disabled = true
bind-address = "127.0.0.1:${rpcPort}"
[meta]
dir = "${folder}/influxdb/meta"
[data]
dir = "${folder}/influxdb/data"
wal-dir = "${folder}/influxdb/wal"
query-log-enabled = ${isLogging}
[monitor]
store-enabled = ${isLogging}
[http]
log-enabled = ${isLogging}
bind-address = "127.0.0.1:${httpPort}"
`;
}
