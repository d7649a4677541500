import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, it, onTestFailed } from 'vitest';
import type { MeshStatus } from '../../cli/offline/status/status.ts';
import { Capture } from '../support/capture.ts';
import { Namespace, type NamespaceProcess } from '../support/namespaces.ts';
import { IS_FULL, sweep } from '../support/tier.ts';
import { describeOnLan, soon, TEST_TIMEOUT_MS } from './lan.ts';
import { Machine } from './machine.ts';

const GUIDE = readFileSync(new URL('../../docs/deployment.md', import.meta.url), 'utf8');
const PORTS = readFileSync(new URL('../../docs/reference/access.md', import.meta.url), 'utf8');
const SLOW = { timeout: TEST_TIMEOUT_MS };

describeOnLan('a site built with the commands of docs/deployment.md', () => {
  let lan: Namespace;
  let a: Machine;
  let b: Machine;
  let c: Machine;
  let laptop: Machine;
  /** Publishes without TLS, as a small device does. */
  let sensor: Machine;
  let captures: Record<'site' | 'sensor', Capture>;
  let password: string;
  let devicePassword: string;
  let publisher: NamespaceProcess;
  /** Readings that only the wiped node acknowledged, and that may be on no other disk. */
  let atRisk = new Set<number>();
  let hasFailed = false;

  beforeAll(async () => {
    lan = new Namespace();
    lan.ip('link add switch0 up type bridge mcast_snooping 0');
    [a, b, c, laptop, sensor] = [new Machine(1), new Machine(2), new Machine(3), new Machine(100), new Machine(101)];
    // Test the real launcher on `b`, since that machine goes through a join, a restart and a restore.
    b.usesLauncher = IS_FULL;
    for (const machine of [a, b, c, laptop, sensor]) await machine.plugInto(lan);
    captures = {
      site: await Capture.start(lan, 'switch0', `not host ${sensor.address}`),
      sensor: await Capture.start(lan, 'switch0', `host ${sensor.address}`),
    };
  });
  beforeEach(({ skip }) => {
    skip(hasFailed, 'an earlier step failed');
    onTestFailed(() => {
      hasFailed = true;
      for (const { address, node } of [a, b, c]) process.stderr.write(`${address}\n${node?.stderr.slice(-3_000)}\n`);
    });
  });
  afterAll(() => Promise.all([a, b, c, laptop, sensor, lan].map((each) => each.destroy())));

  async function lattice(machine: Machine, command: string, args = '') {
    expect(GUIDE).toContain(`lattice ${command}`);
    return JSON.parse(await machine.shell(`lattice ${command} ${args} --json`));
  }
  const get = (url: string) =>
    laptop.namespace.run(
      'curl',
      '-fsSg',
      '-m30',
      '--noproxy',
      '*',
      '--cacert',
      join(laptop.home, 'ca.pem'),
      '-u',
      `operator:${password}`,
      url,
    );
  const newToken = async (machine: Machine): Promise<string> => (await lattice(machine, 'token create')).token;

  function acknowledged(...brokers: Machine[]): number[] {
    return [...publisher.stdout.matchAll(/mqtt:\/\/(\S+) (\d+)\n/g)]
      .filter(([, host]) => brokers.some(({ address }) => address === host))
      .map(([, , level]) => Number(level));
  }

  async function stored({ address }: Machine, parameters = ''): Promise<number[]> {
    const { results } = JSON.parse(
      await get(`https://${address}:8086/query?db=lattice&q=SELECT+level+FROM+reading${parameters}`),
    );
    return results[0].series[0].values.map(([, level]: [string, number]) => level);
  }

  /** Waits until each broker has acknowledged a new reading of every device, and each node returns those. */
  async function flowing(...nodes: Machine[]): Promise<void> {
    const before = nodes.map((node) => acknowledged(node).length);
    const fresh = () => nodes.flatMap((node, at) => acknowledged(node).slice(before[at]).slice(0, 16));
    await expect.poll(() => fresh().length, { interval: 250 }).toBe(16 * nodes.length);
    for (const node of nodes) await soon(async () => expect(missingFrom(await stored(node), fresh())).toEqual([]));
  }
  const missingFrom = (found: number[], wanted: number[]) => {
    const present = new Set(found);
    return wanted.filter((level) => !present.has(level));
  };

  const healthy = (asked: Machine, ...nodes: Machine[]) =>
    soon(async () => {
      const state = { online: true, history: 'complete', raft: expect.stringMatching(/leader|voter/) };
      expect((await lattice(asked, 'node list')).nodes).toMatchObject(
        nodes.map(({ address }) => ({ address: `${address}:7443`, ...state })),
      );
    });

  async function deviceReaches(broker: Machine, store: Machine, level: number): Promise<void> {
    await soon(() =>
      laptop.shell(
        `mosquitto_pub -h ${broker.address} -p 8883 --cafile ca.pem -u kitchen -P '${devicePassword}' -q 1 -t mesh/v1/home/kitchen/state -m '{"level":${level}}'`,
      ),
    );
    await soon(async () => expect(await stored(store)).toContain(level));
  }

  it('joins three nodes and logs a laptop in', SLOW, async () => {
    await a.serve('--listen', '0.0.0.0');
    password = a.endpoints.password;
    // The sensor publishes for several devices as the operator, which only a trusted proxy may do without TLS.
    await a.shell(`lattice site set --trusted-proxy ${sensor.address}`);
    writeFileSync(join(laptop.home, 'ca.pem'), (await lattice(a, 'ca export')).ca);
    const urls = [a, b, c].map(({ address }) => `mqtt://${address}`);
    publisher = sensor.namespace.start(
      process.execPath,
      join(import.meta.dirname, 'plain-publisher.ts'),
      'operator',
      password,
      ...urls,
    );
    await flowing(a);
    await b.serve('--join', await newToken(a));
    await c.serve('--join', await newToken(b));
    await laptop.shell(`printf %s '${password}' | lattice login ${a.address} --password-stdin`);
    await healthy(laptop, a, b, c);
    devicePassword = (await lattice(laptop, 'device add', 'kitchen')).password;
    await flowing(a, b, c);
    for (const { address } of [a, b, c])
      await soon(async () => expect(await get(`https://${address}:8080/api/devices`)).toContain('tank-0'));
  });

  it('listens on the ports that the guide lists', async () => {
    // Ignore five-digit ports (the broker's time service client). Always add mDNS, which is open only while a node is
    // unreachable.
    const sockets = [...(await c.namespace.run('ss', '-Hlntu')).matchAll(/^(\w+) .* 0\.0\.0\.0:(\d{4}) /gm)];
    const open = new Set([...sockets.map(([, protocol, port]) => `${port}/${protocol}`), '5353/udp']);
    expect(open).toEqual(new Set(PORTS.match(/\d{4}\/(tcp|udp)/g)));
  });

  it('stores readings on both sides of a partition', SLOW, async () => {
    const heal = a.partitionFrom([b, c]);
    await Promise.all([flowing(a), flowing(b, c)]);
    heal();
    await flowing(a, b, c);
  });

  it('replaces the first node after it is wiped', SLOW, async () => {
    const earlier = acknowledged(a, b, c);
    await soon(async () => expect(missingFrom(await stored(b, '&own=true'), earlier)).toEqual([]));
    // Wait until the other gateways have the journal's counts, because a lost journal keeps the counts that they saw last.
    await flowing(a);
    const countAtA = acknowledged(a).length;
    for (const { address } of [b, c]) {
      await soon(async () => {
        const { delivery }: MeshStatus['gateways'][number] = JSON.parse(await get(`https://${address}:8181/status`));
        const journal = delivery?.origins.find(({ broker }) => broker === 'broker-1');
        expect(journal?.counts.stored).toBeGreaterThanOrEqual(countAtA);
      });
    }
    await a.wipe();
    await flowing(b, c);
    atRisk = new Set(missingFrom(earlier, acknowledged(a)));
    const token = await newToken(laptop);
    await expect(a.serve('--join', token)).rejects.toThrow('--replace node-1');
    await a.serve('--join', token, '--replace', 'node-1');
    await healthy(laptop, b, c, a);
    await flowing(a, b, c);
    expect(a.node?.stderr).toMatch(/Replaced node-1\.\nAcknowledged: .*broker-1/);
    const { gaps } = await lattice(laptop, 'gap list');
    expect(gaps).toContainEqual(expect.objectContaining({ node: 'broker-1', acknowledged: true }));
    expect(gaps).not.toContainEqual(expect.objectContaining({ acknowledged: false }));
  });

  it('loses nothing in a rolling restart, and agrees with an independent count', SLOW, async () => {
    for (const machine of sweep([b], [b, c, a])) {
      expect((await machine.node?.stop())?.code).toBe(0);
      await machine.serve();
      await flowing(a, b, c);
    }
    await publisher.stop();
    const required = acknowledged(a, b, c).filter((level) => !atRisk.has(level));
    await soon(async () => {
      const { delivery, storePoints }: MeshStatus = await lattice(laptop, 'status');
      for (const machine of [a, b, c]) {
        const levels = await stored(machine);
        expect(missingFrom(levels, required)).toEqual([]);
        expect([levels.length, new Set(levels).size]).toEqual([storePoints, storePoints]);
      }
      expect(delivery?.counts).toMatchObject({ queued: 0, duplicates: 0, rejected: 0 });
      // The wiped journal's counts are the last known; those of the others are exact.
      const uncounted = (storePoints ?? 0) - (delivery?.counts.stored ?? 0);
      expect(uncounted).toBeGreaterThanOrEqual(0);
      expect(uncounted).toBeLessThanOrEqual((storePoints ?? 0) - required.length);
    });
    await lattice(laptop, 'backup', '--unencrypted', 'site.backup');
  });

  it('heals when every node gets a new address', SLOW, async () => {
    for (const [at, machine] of [a, b, c].entries()) machine.moveTo(11 + at);
    await healthy(b, b, c, a);
    await deviceReaches(a, c, -1);
    await soon(() => lattice(c, 'status'));
  });

  it('has sent no reading or password in clear, except from the sensor without TLS', async () => {
    const [site, plain] = await Promise.all([captures.site.stop(), captures.sensor.stop()]);
    expect(site.length).toBeGreaterThan(plain.length);
    for (const secret of ['tank-1', password]) expect(plain.includes(secret), secret).toBe(true);
    // Also look for plaintext MQTT and HTTP, since the internal accounts' passwords would be in a CONNECT or a header.
    const secrets = ['tank-1', 'kitchen', password, devicePassword, '\0\x04MQTT', 'HTTP/1.1'];
    expect(secrets.filter((secret) => site.includes(secret))).toEqual([]);
  });

  it("restores on an empty host, where a device's old password works", SLOW, async () => {
    const backedUp = (await stored(a)).filter((level) => level >= 0);
    await Promise.all([a, b, c].map((machine) => machine.wipe()));
    await lattice(b, 'restore', join(laptop.home, 'site.backup'));
    b.usesLauncher = true;
    await b.serve('--listen', '0.0.0.0');
    await deviceReaches(b, b, -2);
    expect(missingFrom(await stored(b), backedUp)).toEqual([]);
  });
}, ['tcpdump']);
