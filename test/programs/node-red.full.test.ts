import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { eventually } from '../support/eventually.ts';
import { npmPeer } from './npm-peer.ts';
import { watchedSite } from './watched-site.ts';

const setting = (printed: string, label: string): string =>
  new RegExp(`^ +${label}:? +(\\S+)`, 'm').exec(printed)?.[1] as string;

/** Node-RED's files for a flow that passes the body of POST /v1, /v2 or /mqtt to that output node. */
function filesOf(influx: string, mqtt: string): Record<string, unknown> {
  const loginOf = (printed: string, key: string) => ({
    [key]: setting(printed, 'Username'),
    password: setting(printed, 'Password'),
  });
  const of = (label: string): string => setting(influx, label);
  const write = { type: 'influxdb out', measurement: 'climate' };
  const outputs = [
    { id: 'v1', ...write, influxdb: 'db1' },
    { id: 'v2', ...write, influxdb: 'db2', org: of('Organization'), bucket: of('Bucket'), precisionV18FluxV20: 'ms' },
    { id: 'mqtt', type: 'mqtt out', broker: 'broker', topic: setting(mqtt, 'Topic'), qos: '1' },
  ];
  const inputs = outputs.map(({ id }) => ({
    id: `in-${id}`,
    type: 'http in',
    method: 'post',
    url: `/${id}`,
    wires: [[id, 'reply']],
  }));
  return {
    'flows.json': [
      { id: 'flow', type: 'tab' },
      {
        id: 'db1',
        type: 'influxdb',
        influxdbVersion: '1.x',
        hostname: of('Host'),
        port: of('Port'),
        database: of('Database'),
      },
      { id: 'db2', type: 'influxdb', influxdbVersion: '2.0', url: of('URL'), timeout: 10 },
      { id: 'broker', type: 'mqtt-broker', broker: setting(mqtt, 'Broker') },
      ...[...inputs, ...outputs, { id: 'reply', type: 'http response' }].map((each) => ({
        z: 'flow',
        x: 0,
        y: 0,
        wires: [],
        ...each,
      })),
    ],
    'flows_cred.json': { db1: loginOf(influx, 'username'), db2: { token: of('Token') }, broker: loginOf(mqtt, 'user') },
    'settings.json': {
      flowFile: 'flows.json',
      uiHost: '127.0.0.1',
      uiPort: 0,
      credentialSecret: false,
      mqttReconnectTime: 500,
      telemetry: { enabled: false },
    },
  };
}

async function startNodeRed(modules: string, files: Record<string, unknown>) {
  const folder = mkdtempSync(join(tmpdir(), 'node-red-'));
  for (const [name, json] of Object.entries(files)) writeFileSync(join(folder, name), JSON.stringify(json));
  const child = spawn(process.execPath, [
    join(modules, 'node-red/red.js'),
    '-u',
    folder,
    '-s',
    join(folder, 'settings.json'),
  ]);
  const closed = once(child, 'close');
  let log = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (log += chunk));
  const stop = async (): Promise<void> => {
    child.kill('SIGKILL');
    await closed;
    rmSync(folder, { recursive: true, force: true });
  };
  onTestFinished(stop);
  await eventually(() => expect(log).toContain('Connected to broker'));
  const url = /running at (\S+)/.exec(log)?.[1];
  const send = (output: string, fields: object) => async () => {
    const body = JSON.stringify(output === 'mqtt' ? fields : [fields, { room: output }]);
    await (await fetch(url + output, { method: 'POST', headers: { 'content-type': 'application/json' }, body })).text();
  };
  return { send, stop, log: () => log };
}

it("raises alerts from Node-RED's InfluxDB 1, InfluxDB 2 and MQTT nodes", async () => {
  const modules = await npmPeer('node-red@5.0.7', 'node-red-contrib-influxdb@0.7.0');
  const { node, names, expectShown, expectAlert } = await watchedSite();
  const files = filesOf(await node.cli('device add flows --kind influxdb'), await node.cli('device add shed'));
  const devices = { mqtt: 'shed', v1: 'flows.v1', v2: 'flows.v2' };
  const outputs = Object.keys(devices);
  let red = await startNodeRed(modules, files);
  for (const [output, device] of Object.entries(devices)) {
    await expectShown(device, 4.5, red.send(output, { temperature: 4.5 }));
    await node.cli(`device rename ${device} ${output} --yes`);
    await expectShown(output, 9, red.send(output, { temperature: 9 }));
    await expectAlert(output, 'firing');
  }
  expect(red.log()).not.toContain('[error]');

  await red.stop();
  red = await startNodeRed(modules, files);
  for (const output of outputs) {
    // Lattice's own topics keep each name as it is sent, so the unit goes into the value.
    const fields = output === 'mqtt' ? { temperature: '41 °F' } : { temperature_F: 41 };
    await expectShown(output, 5, red.send(output, fields));
    await expectAlert(output, 'resolved');
  }

  await node.interrupt();
  await node.up();
  for (const output of outputs) await expectShown(output, 3, red.send(output, { temperature: 3 }));
  expect(await names()).toEqual(['flows', ...outputs]);

  await node.cli('device remove flows --yes');
  for (const output of ['v1', 'v2'])
    await eventually(async () => {
      await red.send(output, { temperature: 2 })();
      expect(red.log()).toMatch(new RegExp(`out:${output}\\].*--kind influxdb`));
    });
  for (const output of outputs) await node.cli(`device remove ${output} --yes`);
  await eventually(async () => expect(await names()).toEqual([]));
});
