import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createSecureContext } from 'node:tls';
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { systemClock } from '../../../../core/base/time/index.ts';
import { DeviceLink } from '../../../../core/device/link/index.ts';
import { KnownNodes, type KnownNodesOptions } from '../../../../core/device/link/known-nodes.ts';
import { BROKERS_TOPIC, type BrokerEntry } from '../../../../core/protocol/index.ts';
import { connect } from '../../../../library/index.ts';
import { certificateFolder } from '../../../support/certificates.ts';
import { eventually } from '../../../support/eventually.ts';
import { freePort } from '../../../support/free-port.ts';
import { describeWithPeers } from '../../../support/peers.ts';
import { PlainBroker } from '../../../support/plain-broker.ts';
import { siteCertificate, tlsFront } from '../../../support/tls-front.ts';

const A = 'mqtts://a:1883';
let site: Awaited<ReturnType<typeof siteCertificate>>;
let other: typeof site;
beforeAll(async () => {
  [site, other] = await Promise.all([siteCertificate(), siteCertificate()]);
});

const entry = (id: string, url = `mqtt://${id}:1883`): BrokerEntry => ({
  id,
  urls: [url],
  weight: 1,
  isDraining: false,
  atMs: 0,
  isSelf: false,
});

function nodesOf(options: Partial<KnownNodesOptions> = {}) {
  const writes: string[] = [];
  const nodes = new KnownNodes({
    site: 'home',
    brokers: [A],
    tls: { ca: site.ca },
    isDiscoveryOn: () => true,
    search: async () => ['found'],
    saved: '',
    save: async (text) => void writes.push(text),
    ...options,
  });
  const learn = (...list: BrokerEntry[]): Promise<void> => {
    nodes.learn(A, list);
    return nodes.stop();
  };
  return { nodes, writes, learn };
}

async function startBroker(): Promise<PlainBroker> {
  const broker = await new PlainBroker().start();
  onTestFinished(() => broker.kill());
  return broker;
}

async function startTlsBroker(): Promise<PlainBroker> {
  const broker = await startBroker();
  const front = await tlsFront(site, broker.port);
  onTestFinished(front.close);
  return Object.defineProperty(broker, 'url', { value: `mqtts://127.0.0.1:${front.port}` });
}

describe('the saved nodes', () => {
  it('are written only when an address changes', async () => {
    const { learn, writes } = nodesOf();
    await learn(entry('a'), entry('b'));
    await learn({ ...entry('b'), weight: 0.3, atMs: 5, isDraining: true }, entry('a'));
    expect(writes).toHaveLength(1);
    const restarted = nodesOf({ saved: writes[0]! });
    await restarted.learn(entry('a'), entry('b'));
    expect(restarted.writes).toEqual([]);
    await restarted.learn(entry('a'), entry('b', 'mqtt://moved:1883'));
    expect(restarted.writes).toEqual([expect.stringContaining('moved')]);
  });

  it('are written again after a full disk', async () => {
    let attempts = 0;
    const { learn } = nodesOf({ save: async () => (++attempts === 1 ? Promise.reject(new Error('full')) : undefined) });
    for (let time = 0; time < 3; time++) await learn(entry('a'));
    expect(attempts).toBe(2);
  });

  it('keep two that have left the list, but only for a search', async () => {
    const { learn, writes } = nodesOf();
    for (const id of 'abcde') await learn(entry(id));
    let isOn = true;
    const { nodes } = nodesOf({ saved: writes.at(-1)!, isDiscoveryOn: () => isOn });
    const { signal } = new AbortController();
    expect(nodes.last?.list).toEqual([entry('e')]);
    expect(await nodes.search(signal)).toEqual(['found', 'mqtts://d:1883', 'mqtts://c:1883']);
    isOn = false;
    expect(await nodes.search(signal)).toEqual([]);
  });

  it('are not kept without TLS, since another machine may get their address', async () => {
    const { learn, writes } = nodesOf({ brokers: [A, 'mqtt://a:1883'] });
    await learn(entry('a'), entry('b'));
    expect(writes).toEqual([]);
  });

  it('are forgotten with another site, CA or broker, or if damaged', async () => {
    const { learn, writes } = nodesOf();
    await learn(entry('a'));
    const saved = writes[0]!;
    expect(nodesOf({ saved }).nodes.last?.url).toBe(A);
    for (const change of [{ site: 'shop' }, { tls: other }, { brokers: ['mqtts://z'] }, { saved: saved.slice(9) }])
      expect(nodesOf({ saved, ...change }).nodes.last).toBeUndefined();
  });
});

describe('a library device', () => {
  const list = (at: PlainBroker, brokers: Record<string, PlainBroker>): Promise<void> => {
    const entries = Object.entries(brokers).map(([id, each]) => ({ ...entry(id, each.url), isSelf: each === at }));
    return at.say(BROKERS_TOPIC, JSON.stringify(entries), { retain: true });
  };
  const saves = (dataDir: string, { url }: PlainBroker) =>
    eventually(() => expect(readFileSync(join(dataDir, 'nodes.json'), 'utf8')).toContain(url));
  async function start(dataDir: string, url: string) {
    const device = await connect({
      url,
      ca: site.ca,
      dataDir,
      site: 'home',
      username: 'pi',
      password: 'secret',
      time: 'system',
    });
    onTestFinished(async () => void (await device.close({ timeoutMs: 0 })));
    return device;
  }

  it('reaches a node that joined later, after the first died and the device restarted', async () => {
    const [one, two, folder] = [await startTlsBroker(), await startTlsBroker(), certificateFolder()];
    await list(one, { one, two });
    const device = await start(folder, one.url);
    await saves(folder, two);
    await device.close();
    await one.kill();
    await (await start(folder, one.url)).record({ level: 1 });
    await eventually(() => expect(two.readings().size).toBe(1));
  });

  it('follows its configured node to a new address while it runs', async () => {
    const [one, two, moved, folder] = [
      await startTlsBroker(),
      await startTlsBroker(),
      await startTlsBroker(),
      certificateFolder(),
    ];
    await list(one, { one, two });
    await list(two, { one: moved, two });
    const device = await start(folder, one.url);
    await saves(folder, two);
    await one.kill();
    await saves(folder, moved);
    await two.kill();
    await device.record({ level: 1 });
    await eventually(() => expect(moved.readings().size).toBe(1));
  });

  it("starts offline, instead of failing, if another site has taken its node's address", async () => {
    const [one, folder] = [await startBroker(), certificateFolder()];
    let present = site;
    const front = await tlsFront({ SNICallback: (_, use) => use(null, createSecureContext(present)) }, one.port);
    onTestFinished(front.close);
    const url = `mqtts://127.0.0.1:${front.port}`;
    await list(one, { one });
    const device = await start(folder, url);
    await saves(folder, one);
    await device.close();
    present = other;
    expect((await start(folder, url)).isOnline).toBe(false);
    await expect(start(certificateFolder(), url)).rejects.toMatchObject({ code: 'CERTIFICATE_INVALID' });
  });
});

describeWithPeers('the search for a site', ['openssl'], () => {
  function foreignCertificate(): { cert: string; key: string } {
    const cwd = certificateFolder();
    const request =
      'req -x509 -newkey ed25519 -nodes -subj /CN=own -keyout k -out c -addext subjectAltName=IP:127.0.0.1';
    execFileSync('openssl', request.split(' '), { cwd, stdio: 'ignore' });
    return { cert: readFileSync(join(cwd, 'c'), 'utf8'), key: readFileSync(join(cwd, 'k'), 'utf8') };
  }

  it("needs TLS, the site's CA, a broker on the network, and discovery turned on", async () => {
    const { signal } = new AbortController();
    expect(await nodesOf().nodes.search(signal)).toEqual(['found']);
    for (const change of [
      { brokers: [A, 'mqtt://b'] },
      { brokers: ['mqtts://127.0.0.1'] },
      { tls: {} },
      { tls: { ca: foreignCertificate().cert } },
      { isDiscoveryOn: () => false },
    ])
      expect(await nodesOf(change).nodes.search(signal)).toEqual([]);
  });

  it("logs in only at a server that the site's CA signed, even if the device trusts another CA too", async () => {
    const [wrong, right, foreign] = [await startBroker(), await startBroker(), foreignCertificate()];
    const client = await siteCertificate({ ca: site.ca, caKey: site.caKey, unit: 'devices' });
    const found = [`mqtts://127.0.0.1:${wrong.port}`];
    for (const { cert, key } of [other, client, foreign, site]) {
      const front = await tlsFront({ cert, key }, (cert === site.cert ? right : wrong).port);
      onTestFinished(front.close);
      found.push(`mqtts://127.0.0.1:${front.port}`);
    }
    const tls = { ca: site.ca + foreign.cert };
    const up = Promise.withResolvers<string>();
    const codes: string[] = [];
    const link = new DeviceLink({
      site: 'home',
      device: 'pi',
      meta: { name: 'pi', source: 'sensor' },
      brokers: [`mqtts://127.0.0.1:${await freePort()}`],
      tls,
      nodes: nodesOf({ tls, search: async () => found }).nodes,
      clock: systemClock,
      random: seededRandom(1),
      events: { up: up.resolve, down() {}, refused: ({ code }) => codes.push(code) },
    });
    onTestFinished(() => link.stop());
    link.start();
    expect(await up.promise).toBe(found.at(-1));
    expect(codes).toEqual(['UNREACHABLE', 'UNREACHABLE', ...Array(3).fill('CERTIFICATE_INVALID')]);
    expect(wrong.received).toEqual([]);
  });
});
