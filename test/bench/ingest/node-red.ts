import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { mkdir, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

/** The versions are pinned here instead of in package.json, so that only users of this benchmark install these packages. */
const PACKAGES = { 'node-red': '5.0.7', 'node-red-contrib-influxdb': '0.7.0' };
export const CACHE = join('.artifacts', 'bench-ingest');
const NAME = Object.entries(PACKAGES)
  .map((parts) => parts.join('-'))
  .join('_');

/** Node-RED's folder in the cache. Installs it from the registry on first use. */
export async function nodeRedFolder(say: (line: string) => void): Promise<string> {
  const folder = join(CACHE, NAME);
  if (existsSync(folder)) return folder;
  const packages = Object.entries(PACKAGES).map((parts) => parts.join('@'));
  say(`Installing ${packages.join(' and ')} into ${CACHE}, once; this takes a minute.`);
  // Install under a temporary name, and rename when complete.
  const unfinished = `${folder}.part`;
  await rm(unfinished, { recursive: true, force: true });
  await mkdir(unfinished, { recursive: true });
  await writeFile(join(unfinished, 'package.json'), JSON.stringify({ private: true, dependencies: PACKAGES }));
  const args = ['install', '--no-audit', '--no-fund', '--omit=dev', '--loglevel=error'];
  const npm = spawn('npm', args, { cwd: unfinished, stdio: ['ignore', 'ignore', 'inherit'] });
  const [code] = (await once(npm, 'close')) as [number | null];
  if (code !== 0) throw new Error(`npm install ended with ${code}; --without-peer leaves Node-RED out`);
  await rename(unfinished, folder);
  return folder;
}

/**
 * The MQTT-to-InfluxDB flow from the nodes' documentation: `mqtt in` with QoS 1, `json`, a function that builds fields, tags and
 * `time`, and `influxdb out`.
 */
export function flowOf(mqttPort: number, influxPort: number, database: string): object[] {
  const toPoint = `
    const { ts, tq, ...fields } = msg.payload;
    const [, , site, device] = msg.topic.split('/');
    msg.payload = [ts === undefined ? fields : { ...fields, tq, time: new Date(ts) }, { site, device }];
    return msg;`;
  return [
    { id: 'flow', type: 'tab', label: 'readings' },
    {
      id: 'broker',
      type: 'mqtt-broker',
      broker: '127.0.0.1',
      port: String(mqttPort),
      clientid: 'node-red',
      autoConnect: true,
      usetls: false,
      protocolVersion: '4',
      keepalive: '60',
      cleansession: true,
    },
    {
      id: 'database',
      type: 'influxdb',
      hostname: '127.0.0.1',
      port: String(influxPort),
      protocol: 'http',
      database,
      usetls: false,
      influxdbVersion: '1.x',
    },
    {
      id: 'in',
      type: 'mqtt in',
      z: 'flow',
      topic: 'mesh/v1/+/+/state',
      qos: '1',
      datatype: 'utf8',
      broker: 'broker',
      nl: false,
      rap: true,
      rh: 0,
      inputs: 0,
      wires: [['parse']],
    },
    { id: 'parse', type: 'json', z: 'flow', property: 'payload', action: 'obj', pretty: false, wires: [['point']] },
    {
      id: 'point',
      type: 'function',
      z: 'flow',
      func: toPoint,
      outputs: 1,
      timeout: 0,
      noerr: 0,
      initialize: '',
      finalize: '',
      libs: [],
      wires: [['out']],
    },
    {
      id: 'out',
      type: 'influxdb out',
      z: 'flow',
      influxdb: 'database',
      measurement: 'reading',
      precision: 'ms',
      retentionPolicy: '',
      wires: [],
    },
  ];
}
