import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { InfluxDB } from 'influx';
import mqtt from 'mqtt';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { prepareDemo, withdrawCooling } from '../../cli/commands/up/demo-site.ts';
import { basicAuthHeader } from '../../core/auth/index.ts';
import { callGateways } from '../../core/clients/gateway-client/index.ts';
import { ALERTS } from '../../core/operations/alerts.ts';
import { AUTOMATIONS } from '../../core/operations/automations.ts';
import { BOARDS } from '../../core/operations/boards.ts';
import { DEVICES } from '../../core/operations/devices.ts';
import { PRICES } from '../../core/operations/prices.ts';
import type { ShadowDocument } from '../../core/protocol/index.ts';
import { isProbe, SIMULATOR } from '../../core/protocol/index.ts';
import { queryStore } from '../../core/site/local-mesh/store-query.ts';
import { DemoFarm } from '../../device-sim/demo/index.ts';
import { launchBrowser } from '../dashboards/support/browser.ts';
import { checkPanels } from '../dashboards/support/check-panels.ts';
import { chronydOffsetMs } from '../gateway/clock-sync/ntp/ntp-clients.ts';
import { eventually } from '../support/eventually.ts';
import { ENTRY, lattice, run, TestMesh } from '../support/mesh.ts';
import { describeWithPeers } from '../support/peers.ts';

let mesh: TestMesh;

beforeAll(async () => {
  mesh = await TestMesh.start();
});

afterAll(() => mesh?.destroy());

describe('lattice up', () => {
  it('runs as separate processes, with secrets readable only by its owner', async () => {
    const { brokers, gateways, store } = mesh.endpoints;
    const pids = [...brokers, ...gateways, store].map(({ pid }) => pid);
    expect(new Set(pids).size).toBe(6);
    const { stdout } = await run('stat', [
      '-c',
      '%a',
      `${mesh.dataDir}/secrets.json`,
      `${mesh.dataDir}/mesh.json`,
      `${mesh.dataDir}/config/broker-1.yaml`,
    ]);
    expect(stdout.trim().split('\n')).toEqual(['600', '600', '600']);
  });

  it('listens on loopback alone', () => {
    // /proc/net/tcp: local address as hex, state 0A is LISTEN; 0100007F is 127.0.0.1.
    const listening = ['tcp', 'tcp6'].flatMap((table) =>
      readFileSync(`/proc/net/${table}`, 'utf8')
        .split('\n')
        .slice(1)
        .map((line) => line.trim().split(/\s+/))
        .filter((fields) => fields[3] === '0A')
        .map((fields) => (fields[1] as string).split(':') as [string, string]),
    );
    const ours = listening.filter(([, port]) => {
      const offset = Number.parseInt(port, 16) - mesh.portBase;
      return offset >= 0 && offset < 24;
    });
    expect(ours.length).toBeGreaterThanOrEqual(11);
    expect(ours.filter(([address]) => address !== '0100007F')).toEqual([]);
  });

  it('brings real readings to the store: simulated, replayed and of this machine', async () => {
    const influx = influxClient();
    await eventually(async () => {
      const rows = await influx.query<{ device: string; count: number }>(
        'SELECT count("tq") FROM "reading" WHERE time > now() - 1h GROUP BY "device"',
      );
      const devices = rows.map(({ device }) => device);
      expect(devices.filter((device) => device.startsWith('sim-')).length).toBe(20);
      expect(devices.filter((device) => device.startsWith('mote-')).length).toBe(4);
      expect(devices).toEqual(expect.arrayContaining(['tasmota-001', 'tasmota-002', 'zigbee-001', 'zigbee-002']));
      expect(devices).toContain('this-machine');
    });
  });

  it('has a farm with history, and a plug that obeys its automation', async () => {
    await eventually(async () => {
      const { automations } = await callGateways(mesh.endpoints, AUTOMATIONS.view);
      expect(automations).toMatchObject([{ name: 'demo-cooling', warnings: [] }]);
      expect(automations[0]?.reported ?? 'nothing').toBe(automations[0]?.state);
    });
    const { labels } = await callGateways(mesh.endpoints, DEVICES.labels);
    expect(labels).toContainEqual(['demo-cooler', { label: 'Cooling unit', location: 'Demo cold room' }]);
    const [cooler] = await queryStore(
      mesh.endpoints,
      `SELECT min("energy"), count("energy"), count("tq") FROM "reading" WHERE "device" = 'demo-cooler'`,
    );
    const [, first, all, live] = cooler?.values[0] ?? [];
    expect(first).toBeGreaterThan(412);
    expect((all as number) - (live as number)).toBeGreaterThan(8 * 96);
    expect(await mesh.json('backups')).not.toHaveProperty('lacksCopy');
  });

  it('has a board, a firing alert and prices, for demo devices alone', async () => {
    await eventually(async () => {
      const { rules, active } = await callGateways(mesh.endpoints, ALERTS.view);
      expect(rules).toMatchObject(['demo-door', 'demo-cold'].map((device) => ({ device, warnings: [] })));
      expect(active).toContainEqual(expect.objectContaining({ rule: 'demo-battery', state: 'firing' }));
      const { boards } = await callGateways(mesh.endpoints, BOARDS.list);
      expect(boards).toMatchObject([{ pins: Array(6).fill({ isRemoved: false }) }]);
      const { prices } = await callGateways(mesh.endpoints, PRICES.list);
      expect(prices).toMatchObject(Array(5).fill({ device: expect.stringMatching(/^demo-/) }));
    });
  });

  it('marks every device but this machine as simulated', async () => {
    await eventually(async () => {
      const devices = await callGateways(mesh.endpoints, DEVICES.list);
      const real = devices.filter(({ device, meta }) => !isProbe(device) && meta?.manufacturer !== SIMULATOR);
      expect(real.map(({ device }) => device)).toEqual(['this-machine']);
    });
  });

  it('withdraws its unchanged automation, as it does on Ctrl-C', async () => {
    await withdrawCooling(mesh.dataDir, mesh.endpoints.site);
    // The running demo adds the same automation again, so only the audit log shows its removal.
    expect((await lattice('audit', 'list', '--json', '--data', mesh.dataDir)).stdout).toContain('automation.remove');
  });

  it('would continue the farm at the next start, and create nothing again', async () => {
    const model = new DemoFarm(0);
    expect(await prepareDemo(mesh.dataDir, model, Date.now())).toMatchObject({ isNew: false, names: { length: 11 } });
    expect(model.plugs['demo-cooler'].energyKwh).toBeGreaterThan(500);
  });

  it("balances the delivery accounting, and the store's count matches", async () => {
    await eventually(async () => {
      const { code, stdout } = await lattice('status', '--json', '--data', mesh.dataDir);
      const status = JSON.parse(stdout);
      expect(status.account.sent).toBeGreaterThan(50);
      expect(status.account.sent).toBe(status.account.stored + status.account.buffered + status.account.dropped);
      expect(
        status.brokers.map((broker: { links: { state: string }[] }) => broker.links.map(({ state }) => state)),
      ).toEqual([['up'], ['up']]);
      expect(code).toBe(0);
    });
  });

  it('answers fleet-wide queries, the same at every gateway', async () => {
    await eventually(async () => {
      const { code, stdout } = await lattice('query', 'distinct(device) by site', '--json', '--data', mesh.dataDir);
      expect(code).toBe(0);
      const { rows, sources } = JSON.parse(stdout);
      expect(rows).toMatchObject([{ site: 'home' }]);
      // The distinct count is approximate, and may be off by one.
      expect(Math.abs(rows[0].value - 40)).toBeLessThanOrEqual(1);
      expect(sources.map(({ isAway }: { isAway: boolean }) => isAway)).toEqual([false, false, false]);
    });
    const { username, password, gateways } = mesh.endpoints;
    const headers = { authorization: basicAuthHeader(username, password) };
    const question = encodeURIComponent('p95(temperature) by gateway last 10m');
    let version: string | null = null;
    for (const { http } of gateways) {
      const after: Record<string, string> = version === null ? {} : { 'lattice-after': version };
      const answer: Response = await fetch(`${http}/query?q=${question}`, { headers: { ...headers, ...after } });
      version = answer.headers.get('lattice-version');
      const { rows } = (await answer.json()) as { rows: { value: number }[] };
      expect(rows).toHaveLength(3);
      for (const { value } of rows) expect(value).toBeGreaterThan(10);
    }
  });

  it('passes the doctor on every path', async () => {
    const { code, stdout } = await lattice('doctor', '--json', '--data', mesh.dataDir);
    const { ok, paths } = JSON.parse(stdout);
    expect(paths).toHaveLength(6);
    expect(ok).toBe(true);
    expect(code).toBe(0);
  });

  it('synchronizes time, and serves it to devices', async () => {
    await eventually(async () => {
      const { code, stdout } = await lattice('time', '--data', mesh.dataDir);
      expect(stdout).toMatch(/Mesh time {2}.*, relative \(gateway-\d is the master/);
      expect(code).toBe(0);
    });
    await eventually(async () => {
      const topic = 'mesh/v1/home/this-machine/state';
      const { stdout } = await lattice('sub', topic, '--count', '1', '--json', '--data', mesh.dataDir);
      expect(stdout).toContain('"tq');
      expect(stdout.replaceAll('\\', '')).toContain('"tq":"sync"');
    });
  });

  it("shows its leader's scheduled jobs, and runs them on demand", async () => {
    // Retry in case a scheduled run is in progress.
    const last = await eventually(async () => {
      const { code, stdout, stderr } = await lattice('jobs', 'run', 'rollups', '--json', '--data', mesh.dataDir);
      expect(code, stderr).toBe(0);
      return JSON.parse(stdout);
    });
    expect(last).toMatchObject({ outcome: 'succeeded', detail: expect.stringMatching(/^\d+ minute rollups/) });
    const { leader, jobs } = JSON.parse((await lattice('jobs', '--json', '--data', mesh.dataDir)).stdout);
    const rollups = jobs.find(({ name }: { name: string }) => name === 'rollups');
    expect(rollups).toMatchObject({ schedule: '* * * * *', last: { gateway: leader, outcome: 'succeeded' } });
    expect(rollups.last.startedAtMs).toBeGreaterThanOrEqual(last.startedAtMs);
  });

  it("sets the shim's sampling interval by its shadow, and reports unsupported settings", async () => {
    const device = 'this-machine';
    const shadow = (...args: string[]) => lattice('shadow', ...args, '--json', '--data', mesh.dataDir);
    const { code, stderr } = await shadow('set', device, 'intervalMs', '1500', 'colour', 'red');
    expect(code).toBe(stderr.includes('refused colour') ? 1 : 0);
    await eventually(async () => {
      const { state } = JSON.parse((await shadow('get', device)).stdout) as ShadowDocument;
      expect(state.reported).toMatchObject({ intervalMs: 1500, refused: [{ setting: 'colour' }] });
      expect(state.delta).toEqual({ colour: 'red' });
    });
  });

  it('reports a port in use with its number and option', async () => {
    const { code, stderr } = await lattice(
      'up',
      '--data',
      `${mesh.dataDir}-other`,
      '--port-base',
      String(mesh.portBase),
    );
    expect(stderr).toMatch(new RegExp(`PORT_TAKEN.*${mesh.portBase} .*--port-base`));
    expect(code).toBe(1);
  });

  it('does not run twice over one data folder', async () => {
    const { code, stderr } = await lattice('up', '--data', mesh.dataDir, '--port-base', String(mesh.portBase + 1000));
    expect(stderr).toContain('DATA_LOCKED');
    expect(code).toBe(4);
  });

  it('says what is wrong on the command line, with the exit code for usage', async () => {
    expect((await lattice('up', '--brokers', '99')).code).toBe(2);
    expect((await lattice('nonsense')).code).toBe(2);
    expect((await lattice('pub', 'a/#', 'x', '--data', mesh.dataDir)).code).toBe(2);
    expect((await lattice('sub', 'a/#/b', '--data', mesh.dataDir)).code).toBe(2);
    expect((await lattice('up', '--data', '/dev/null/x')).stderr).toMatch(/^DATA_UNUSABLE/);
    expect((await lattice('status', '--data', '/nowhere')).code).toBe(3);
  });
});

describeWithPeers('mesh time, queried by chronyd', ['chronyd'], () => {
  it('is served to NTP clients by `lattice time serve`, which follows as devices do', async () => {
    const port = mesh.portBase + 30;
    const args = [ENTRY, 'time', 'serve', '--data', mesh.dataDir, '--port', String(port)];
    const server = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] });
    try {
      await once(createInterface({ input: server.stdout }), 'line');
      // All processes share this machine's clock, so the offset is near zero.
      await eventually(async () => expect(Math.abs(await chronydOffsetMs(port))).toBeLessThan(20));
    } finally {
      server.kill();
    }
  });
});

describeWithPeers('third-party clients', ['mosquitto_pub', 'mosquitto_sub', 'curl'], () => {
  it('carries a reading from a client at one broker to a subscriber at the other', async () => {
    const subscriber = spawn('mosquitto_sub', [
      ...mesh.mosquittoArgs(1),
      '-t',
      'mesh/v1/home/kitchen/state',
      '-C',
      '1',
      '-W',
      '60',
    ]);
    const exited = once(subscriber, 'exit');
    const lines = createInterface({ input: subscriber.stdout });
    const seen: string[] = [];
    lines.on('line', (line) => seen.push(line));
    // Retry until the subscription has propagated to the other broker.
    await eventually(async () => {
      const payload = JSON.stringify({ temperature: 21.5 });
      const sent = await run('mosquitto_pub', [
        ...mesh.mosquittoArgs(0),
        '-q',
        '1',
        '-t',
        'mesh/v1/home/kitchen/state',
        '-m',
        payload,
      ]);
      expect(sent.code).toBe(0);
      expect(seen).toContain(payload);
    });
    await exited;
    await eventually(async () => {
      const { stdout } = await curlQuery(`SELECT last("temperature") FROM "reading" WHERE "device" = 'kitchen'`);
      expect(JSON.parse(stdout).results[0].series[0].values[0][1]).toBe(21.5);
    });
  });

  it('refuses a wrong password and a client without one', async () => {
    const { host, port } = mesh.broker(0);
    const address = ['-h', host, '-p', String(port), '-t', 'mesh/v1/home/x/state', '-m', '{"temperature":1}'];
    for (const account of [[], ['-u', 'operator', '-P', 'wrong']]) {
      const { code, stderr } = await run('mosquitto_pub', [...address, ...account]);
      expect(code).not.toBe(0);
      expect(stderr).toMatch(/not authori[sz]ed|bad user name/i);
    }
    expect((await curlQuery('SHOW DATABASES', 'operator:wrong')).stdout).toContain('authorization failed');
  });

  it('publishes rejected readings to a subscribable topic, and loses nothing else', async () => {
    const subscriber = spawn('mosquitto_sub', [...mesh.mosquittoArgs(0), '-t', 'mesh/v1/+/+/deadletter', '-W', '120']);
    const letters: { code: string; topic: string }[] = [];
    createInterface({ input: subscriber.stdout }).on('line', (line) => letters.push(JSON.parse(line)));
    const bad: [string, string][] = [
      ['hello', 'READING_NOT_JSON'],
      ['{"temperature":"warm"}', 'READING_SCHEMA'],
      [JSON.stringify({ ts: Date.now() + 86_400_000, temperature: 1 }), 'READING_STAMP_FUTURE'],
    ];
    for (const [payload, code] of bad) {
      await eventually(async () => {
        const args = [...mesh.mosquittoArgs(0), '-q', '1', '-t', 'mesh/v1/home/faulty/state', '-m', payload];
        expect((await run('mosquitto_pub', args)).code).toBe(0);
        expect(letters).toContainEqual(expect.objectContaining({ code, topic: 'mesh/v1/home/faulty/state' }));
      });
    }
    subscriber.kill();
    const good = [...mesh.mosquittoArgs(0), '-q', '1', '-t', 'mesh/v1/home/faulty/state', '-m', '{"temperature":7}'];
    expect((await run('mosquitto_pub', good)).code).toBe(0);
    await eventually(async () => {
      const { stdout } = await curlQuery(`SELECT last("temperature") FROM "reading" WHERE "device" = 'faulty'`);
      expect(stdout).toContain('7]');
    });
  });

  it('drops a message of 2 MiB, refuses one outside the mesh, and logs why', async () => {
    const big = await run(
      'mosquitto_pub',
      [...mesh.mosquittoArgs(0), '-q', '1', '-t', 'mesh/v1/home/big/state', '-s'],
      'x'.repeat(2 * 1024 * 1024),
    );
    expect(big.code).toBe(0);
    await eventually(() => expect(brokerLog()).toContain('PACKET_TOO_LARGE'));
    const { code, stderr } = await lattice('pub', '$elsewhere/topic', 'x', '--data', mesh.dataDir);
    expect(stderr).toMatch(/^PUBLISH_REFUSED: .*elsewhere\/topic/);
    expect(code).toBe(1);
    await eventually(() => expect(brokerLog()).toContain('TOPIC_FORBIDDEN'));
  });

  it('announces every device to Home Assistant', async () => {
    const devices = await callGateways(mesh.endpoints, DEVICES.list);
    const names = devices.map(({ device }) => device).filter((name) => /^(sim-|mote-|this-machine$)/.test(name));
    expect(names.length).toBe(25);
    const topicOf = (name: string) => `homeassistant/device/lattice_home_${name}/config`;
    const subscriber = spawn('mosquitto_sub', [
      ...mesh.mosquittoArgs(1),
      '-t',
      'homeassistant/device/+/config',
      '-v',
      '-W',
      '60',
    ]);
    const announced = new Map<string, string>();
    for await (const line of createInterface(subscriber.stdout)) {
      const [topic = '', ...rest] = line.split(' ');
      announced.set(topic, rest.join(' '));
      if (names.every((name) => announced.has(topicOf(name)))) break;
    }
    subscriber.kill();
    expect(names.filter((name) => !announced.has(topicOf(name)))).toEqual([]);
    const config = JSON.parse(announced.get(topicOf('mote-1')) ?? '');
    expect(config.o.name).toBe('lattice');
    expect(config.stat_t).toBe('mesh/v1/home/mote-1/state');
    expect(config.cmps.temperature).toMatchObject({ p: 'sensor', dev_cla: 'temperature', unit_of_meas: '°C' });
  });

  it('accepts MQTT over WebSocket', async () => {
    const { host, wsPort } = mesh.broker(0);
    const { username, password } = mesh.endpoints;
    const client = await mqtt.connectAsync(`ws://${host}:${wsPort}`, { username, password, protocolVersion: 4 });
    const message = new Promise<string>((resolve) => client.once('message', (topic) => resolve(topic)));
    await client.subscribeAsync('mesh/v1/+/+/state');
    expect(await message).toMatch(/^mesh\/v1\/home\//);
    await client.endAsync();
  });
});

describeWithPeers('the console of a running mesh', ['chromium'], () => {
  it('shows the fleet, the accounting and a chart, from the printed address', async () => {
    const browser = await launchBrowser();
    try {
      const page = await browser.context.newPage();
      await page.goto(mesh.endpoints.console);
      await page.locator('article').getByText('°C').first().waitFor();
      await page.locator('#state a').click();
      await page.getByRole('heading', { name: 'Delivery' }).waitFor();
      await lattice('pub', 'mesh/v1/home/sloppy/state', '{}', '--data', mesh.dataDir);
      await page.getByText('sloppy: 1 rejected. The reading has no metrics.').waitFor();
      await page.locator('#account').getByText('Rejected readings need review').waitFor();
      await lattice('dead-letter', 'discard', '--all', '--data', mesh.dataDir);
      await page.getByText('Every reading is accounted for').waitFor();
      await page.getByText('broker-2', { exact: true }).first().waitFor();
      await page.screenshot({ path: '.artifacts/mesh-desktop.png' });
      await page.getByRole('link', { name: 'Devices', exact: true }).click();
      await page.getByText('Mote 1').first().click();
      await page.locator('canvas').first().waitFor();
      await page.setViewportSize({ width: 390, height: 844 });
      await expect.poll(() => page.evaluate(() => document.documentElement.scrollWidth)).toBeLessThanOrEqual(390);
      await page.screenshot({ path: '.artifacts/mesh-phone.png' });
    } finally {
      await browser.close();
    }
  });
});

/** Panels that are empty on a healthy mesh. */
const OF_FAULTS = ['Unavailable sensors'];
/** Queries for states, counters and quantities that this mesh's devices need not have. */
const OF_OTHER_DEVICES = /"kind" = '(state|event)'|"lattice_usage"|"quantity" = '(?!temperature|humidity)/;

describe('the Grafana dashboards', () => {
  it('find data for every panel in the store of a running mesh', async () => {
    await eventually(async () => {
      const results = await checkPanels((statement) => queryStore(mesh.endpoints, statement), {
        nowMs: Date.now(),
        choices: { device: 'mote-1' },
      });
      expect(results.length).toBeGreaterThan(10);
      expect(results.filter(({ fault }) => fault !== undefined)).toEqual([]);
      const empty = results.filter(({ values, panel }) => values === 0 && !OF_FAULTS.includes(panel));
      expect(empty.filter(({ statement }) => !OF_OTHER_DEVICES.test(statement))).toEqual([]);
    });
  });
});

function brokerLog(): string {
  return readFileSync(`${mesh.dataDir}/logs/broker-1.log`, 'utf8');
}

function influxClient(): InfluxDB {
  const { store, username, password } = mesh.endpoints;
  const { hostname, port } = new URL(store.url);
  return new InfluxDB({ host: hostname, port: Number(port), database: store.db, username, password });
}

function curlQuery(statement: string, account = `${mesh.endpoints.username}:${mesh.endpoints.password}`) {
  const { url, db } = mesh.endpoints.store;
  return run('curl', [
    '--silent',
    '--get',
    '--user',
    account,
    `${url}/query`,
    '--data-urlencode',
    `db=${db}`,
    '--data-urlencode',
    `q=${statement}`,
  ]);
}
