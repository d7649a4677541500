import assert from 'node:assert';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import mqtt from 'mqtt';
import { basicAuthHeader, hashPassword } from '../../core/auth/index.ts';
import type { GatewayStatus } from '../../core/protocol/index.ts';
import { eventually } from '../support/eventually.ts';
import { freePorts } from '../support/free-port.ts';
import { archiveData } from './releases.ts';

export const DEVICES = Array.from({ length: 12 }, (_, at) => `meter-${at}`);
const LOGIN = { username: 'operator', password: 'a password for tests' };

/** It reports only before the store goes down, so only the saved registry can list it. */
export const EARLY_DEVICE = 'meter-99';
export const SITES = { lone: ['gateway-1'], three: ['gateway-1', 'gateway-2', 'gateway-3'] };

/** A broker and gateways from hand-written files, and a write-only store that can be taken down. */
export async function handWrittenSite(data: string, members: string[]) {
  const store = { isUp: true, readings: new Set<string>() };
  const server = createServer(async (request, response) => {
    const body = await text(request);
    for (const [, device, v] of store.isUp ? body.matchAll(/^.*device=(meter-\d+).*[ ,]v=(\d+)/gm) : [])
      store.readings.add(`${device} ${v}`);
    response.writeHead(store.isUp ? 204 : 503).end();
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const [brokerPort, ...ports] = (await freePorts(7)) as [number, ...number[]];
  const portOf = (id: string, offset = 0): number => ports[Number(id.at(-1)) - 1 + offset]!;
  const accounts = [{ username: LOGIN.username, role: 'operator', passwordHash: await hashPassword(LOGIN.password) }];
  const running = new Map<string, ChildProcess>();
  const write = (id: string, config: object): string => {
    const common = { id, site: 'home', siteKey: 'a site key for tests only', accounts, dataDir: join(data, id) };
    writeFileSync(join(data, `${id}.yaml`), JSON.stringify({ ...common, ...config }), { mode: 0o600 });
    return join(data, `${id}.yaml`);
  };
  const start = (entry: string, part: string, id: string, file: string): void =>
    void running.set(id, spawn(process.execPath, [entry, part, '--config', file], { stdio: 'ignore' }));
  const kill = async (...ids: string[]): Promise<void> => {
    for (const id of ids) {
      const child = running.get(id)!;
      if (child.kill('SIGKILL')) await once(child, 'exit');
      running.delete(id);
    }
  };
  const gatewayFile = (id: string, voters?: string[]): string =>
    write(id, {
      members: [...new Set([...members, id])],
      http: { port: portOf(id) },
      broker: { url: `mqtt://127.0.0.1:${brokerPort}` },
      store: { driver: 'line-protocol', url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/write` },
      agreement: voters && {
        driver: 'raft',
        listen: { port: portOf(id, 3) },
        members: voters.map((name) => ({ name, address: `127.0.0.1:${portOf(name, 3)}` })),
      },
    });
  const ask = async <T>(id: string, path: string, body?: object): Promise<T> => {
    const headers = { authorization: basicAuthHeader(LOGIN.username, LOGIN.password) };
    const post = body && {
      method: 'POST',
      body: JSON.stringify(body),
      headers: { ...headers, 'content-type': 'application/json' },
    };
    const response = await fetch(`http://127.0.0.1:${portOf(id)}${path}`, post ?? { headers });
    assert.equal(response.status, 200);
    return (await response.json()) as T;
  };
  const statuses = (ids = members) => Promise.all(ids.map((id) => ask<GatewayStatus>(id, '/status')));
  return {
    store,
    async stop() {
      await kill(...running.keys());
      server.close().closeAllConnections();
    },
    kill,
    ask,
    statuses,
    gatewayFile,
    addressOf: (id: string) => `127.0.0.1:${portOf(id, 3)}`,
    startBroker: (entry: string) =>
      start(entry, 'broker', 'broker-1', write('broker-1', { listen: { port: brokerPort } })),
    startGateway: (entry: string, id: string, voters?: string[]) =>
      start(entry, 'gateway', id, gatewayFile(id, voters)),
    /** Sends three readings from each device, numbered from `first`. */
    async publish(first: number, devices = DEVICES) {
      const url = `mqtt://127.0.0.1:${brokerPort}`;
      const client = await eventually(() => mqtt.connectAsync(url, { ...LOGIN, reconnectPeriod: 0 }, false));
      for (const seq of [first, first + 1, first + 2]) {
        const payload = JSON.stringify({ boot: 1, seq, ts: Date.now() - 1_000 + seq, v: seq });
        for (const each of devices) await client.publishAsync(`mesh/v1/home/${each}/state`, payload, { qos: 1 });
      }
      await client.endAsync();
    },
  };
}

/**
 * Records gateways without `agreement`, which a release up to 0.7.0 runs without consensus. Each device has the readings 1 to 3 in the
 * store, 4 to 6 in a gateway's buffer, and 7 to 9 only in the broker's journal.
 */
export async function recordHandWritten(entry: string, archive: string): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'lattice-hand-written-'));
  for (const [name, members] of Object.entries(SITES)) {
    mkdirSync(join(folder, name));
    const site = await handWrittenSite(join(folder, name), members);
    const total = async (count: (status: GatewayStatus) => number) =>
      (await site.statuses()).reduce((sum, each) => sum + count(each), 0);
    try {
      site.startBroker(entry);
      for (const id of members) site.startGateway(entry, id);
      await eventually(async () => assert.equal(await total(({ brokerUp }) => Number(brokerUp)), members.length));
      await site.publish(1, [...DEVICES, EARLY_DEVICE]);
      await eventually(() => assert.equal(site.store.readings.size, 3 * DEVICES.length + 3));
      // No event tells that the registry has been saved.
      await sleep(15_000);
      site.store.isUp = false;
      await site.publish(4);
      await eventually(async () => assert.equal(await total(({ buffer }) => buffer.readings), 3 * DEVICES.length));
      await site.kill(...members);
      await site.publish(7);
    } finally {
      await site.stop();
    }
  }
  archiveData(folder, archive);
  rmSync(folder, { recursive: true });
}
