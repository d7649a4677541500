import { expect } from 'vitest';
import { type Random, seededRandom } from '../../../core/base/random/index.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import { connect, type Login } from '../../server/served-node.ts';
import { elapse } from '../../support/fast-clock.ts';
import { lattice, type TestMesh } from '../../support/mesh.ts';
import { check } from './checker.ts';
import { Client, type Recorder } from './client.ts';
import type { ClientPlan, Fault, History } from './history.ts';
import type { Site } from './sites.ts';

/** A subscriber keeps its first filter, and comes and goes on this one. */
const TOGGLED = 'news/+';
const RETAINED = ['kept/#', 'will/#', 'mesh/v1/home/+/availability'];
const LONG_FAULTS = ['kill', 'crash', 'restart', 'pause', 'pause', 'partition', 'partition', 'unplug'] as const;
const SHORT_FAULTS = ['kill', 'crash', 'restart', 'restart', 'pause', 'partition'] as const;
const RECOVERY_MS_MAX = 120_000;

export interface Plan {
  seed: number;
  nodes: number;
  ack: History['ack'];
  hasAutomation: boolean;
  latencyMs: number;
  clients: (ClientPlan & { login: 'app' | 'operator' | 'bed' | 'heater' })[];
  faults: Fault[];
}

const pick = <T>(random: Random, ...choices: T[]): T => choices[random.below(choices.length)] as T;

/** Any four consecutive seeds cover both sizes of site in both ack modes. */
export function planOf(seed: number): Plan {
  const random = seededRandom(`client histories/${seed}`);
  const nodes = 2 + (seed % 2);
  const from = (first: number): number[] => Array.from({ length: nodes }, (_, step) => 1 + ((first + step) % nodes));
  const client = (name: string, parts: Partial<Plan['clients'][number]>): Plan['clients'][number] => ({
    name,
    login: pick(random, 'app', 'operator'),
    isPersistent: pick(random, true, true, false),
    protocolVersion: pick(random, 4, 5),
    nodes: from(random.below(nodes)).slice(0, pick(random, 1, nodes, nodes, nodes)),
    timeoutMs: pick(random, 1_500, 3_000, 6_000),
    retryMs: pick(random, 200, 1_000),
    alwaysSubscribes: pick(random, true, false),
    qos: pick(random, 1, 2, 2),
    filters: [],
    ...parts,
  });
  const will = (name: string) => ({ will: { topic: `will/${name}`, retain: pick(random, true, true, false) } });
  const member = (group: string) => ({ isPersistent: true, filters: [`$share/${group}/data/+`] });
  const clients = [
    ...['pub1', 'pub2', 'pub3', 'mortal'].map((name) => client(name, will(name))),
    ...['sub1', 'sub2', 'sub3'].map((name) => client(name, { isPersistent: true, filters: ['data/+', TOGGLED] })),
    client('sub4', {
      isPersistent: pick(random, true, false),
      qos: pick(random, 0, 1, 2),
      filters: ['data/+', TOGGLED],
    }),
    client('solo', member('solo')),
    ...from(0).map((node) => client(`local${node}`, { ...member(`local${node}`), nodes: [node] })),
    ...['pair1', 'pair2'].map((name) => client(name, member('pair'))),
    // With MQTT 5, a client that loses its session discards unacknowledged readings, which `lattice status` then reports as missing.
    client('bed', { login: 'bed', protocolVersion: 4, will: { topic: 'mesh/v1/home/bed/availability', retain: true } }),
    client('heater', { login: 'heater', qos: 1, filters: ['cmnd/heater/#'] }),
    ...from(0).map((node) =>
      client(`watch${node}`, { isPersistent: true, nodes: [node], retryMs: 200, filters: ['will/+'] }),
    ),
  ];
  // Three episodes, each a long fault with up to two short ones that begin during it.
  const faults: Fault[] = [];
  for (let episode = 0, startMs = 6_000; episode < 3; episode++) {
    const lengthMs = 2_000 + random.below(16_000);
    const [first, ...others] = from(random.below(nodes)) as [number, ...number[]];
    const kind = pick(random, ...LONG_FAULTS);
    const peer = kind === 'partition' && nodes > 2 && random.below(4) === 0 && { peer: pick(random, ...others) };
    faults.push({ kind, node: first, ...peer, fromMs: startMs, toMs: startMs + lengthMs });
    for (const node of others.filter(() => random.below(nodes) === 0)) {
      const fromMs = startMs + random.below(lengthMs * 0.7);
      const kind = pick(random, ...SHORT_FAULTS);
      faults.push({ kind, node, fromMs, toMs: fromMs + 200 + random.below(5_000) });
    }
    startMs = Math.max(...faults.map(({ toMs }) => toMs)) + 2_000 + random.below(10_000);
  }
  const ack = seed % 4 < 2 ? 'local' : 'replicated';
  return { seed, nodes, ack, hasAutomation: random.below(3) > 0, latencyMs: pick(random, 0, 0, 10), clients, faults };
}

/** Starts the site, runs the clients through the faults, and lets everything settle. */
export async function record(plan: Plan, site: Site): Promise<History> {
  const first = site.nodes[0] as TestMesh;
  await site.up(1, '--ack', plan.ack);
  const logins: Record<string, Login> = {
    app: await first.json('user add app --publish # --subscribe #'),
    operator: await first.json('user add olga --role operator'),
    bed: await first.json('device add bed'),
    heater: await first.json('device add heater --kind tasmota'),
  };
  return site.run(async () => {
    for (let node = 2; node <= plan.nodes; node++)
      await site.up(node, '--join', (await first.json('token create')).token);
    expect(await failingStatus(site)).toEqual([]);
    const recorder = newRecorder(plan, site);
    const { history } = recorder;
    const clients = plan.clients.map((each) => new Client(each, logins[each.login] as Login, recorder));
    const traffic = new AbortController();
    try {
      await waitUntil(() => clients.every(({ isReady }) => isReady));
      const named = (name: string): Client => clients.find((each) => each.plan.name === name) as Client;
      let power = 'OFF';
      named('heater').onMessage = (command) => {
        if (command === 'ON' || command === 'OFF') power = command;
        named('heater').publish('stat/heater/POWER', power, 0);
      };
      named('heater').onMessage(power);
      named('bed').report();
      await elapse(3_000);
      if (plan.hasAutomation) await first.cli('automation add heat --when temperature<5 --device bed --switch heater');
      const startMs = recorder.nowMs();
      for (const client of clients) void act(client, seededRandom(`${plan.seed}/${client.plan.name}`), traffic.signal);
      const busy = new Map<number, Promise<void>>();
      for (const planned of plan.faults) {
        const inject = async (): Promise<void> => {
          await elapse(startMs + planned.fromMs - recorder.nowMs());
          const fault = { ...planned, fromMs: recorder.nowMs() };
          history.faults.push(fault);
          fault.restartMs = fault.fromMs + planned.toMs - planned.fromMs;
          await site.inject(fault, elapse(planned.toMs - planned.fromMs));
          fault.toMs = recorder.nowMs();
        };
        busy.set(planned.node, Promise.resolve(busy.get(planned.node)).then(inject));
      }
      await Promise.all(busy.values());
      await elapse(8_000);
      traffic.abort();
      // A device that stops reporting would be a problem of its own.
      history.failingStatus = await failingStatus(site, () => named('bed').report());
      // Anti-entropy runs every 30 s, so a history that is still incomplete gets longer.
      for (const quietMs of [5_000, 40_000]) {
        await elapse(quietMs);
        history.retained = await Promise.all(site.nodes.map(retainedAt));
        if (!check(history).violations.some(({ mayHeal }) => mayHeal)) break;
      }
      return structuredClone(history);
    } finally {
      traffic.abort();
      for (const client of clients) client.close('disconnected');
    }
  });
}

function newRecorder({ ack, clients }: Plan, { nodes }: Site): Recorder {
  const startMs = systemClock.monotonicMs();
  let lastMs = 0;
  const events = { faults: [], connections: [], requests: [], messages: [], receipts: [] };
  return {
    history: { ack, clients, ...events, retained: [], failingStatus: [] },
    nowMs() {
      lastMs = Math.max(lastMs + 1e-4, systemClock.monotonicMs() - startMs);
      return lastMs;
    },
    portOf: (node) => (nodes[node - 1] as TestMesh).broker(0).port,
  };
}

/** One client's random behaviour, until the signal. */
async function act(client: Client, random: Random, signal: AbortSignal): Promise<void> {
  const { name, filters } = client.plan;
  if (name.startsWith('watch')) return;
  // A client that roams announces itself often, which would hide a stale will.
  const roams = name !== 'bed' && random.below(4) > 0;
  const lastStep = name === 'mortal' ? 10 + random.below(80) : Number.POSITIVE_INFINITY;
  for (let step = 0; !signal.aborted; step++, await elapse(100 * (1 + random.below(8)))) {
    // Every step draws the same numbers whatever the site does, so that a seed repeats as closely as it can.
    const [action, own] = [random.below(100), random.fork(`${step}`)];
    if (!client.isReady) continue;
    if (step >= lastStep) return client.close('died');
    if (roams && action < 3) {
      client.reconnect(pick(own, 'disconnected', 'disconnected', 'dropped'), own.below(3), pick(own, 1, 200, 2_000));
      if (!filters.includes(TOGGLED) || own.below(2) === 0) continue;
      // A short visit, as of a script or a device that wakes.
      await waitUntil(() => client.isReady || signal.aborted);
      client.toggle(TOGGLED);
      await waitUntil(() => client.isReady || signal.aborted);
      if (!signal.aborted) client.reconnect('disconnected', own.below(2), 200);
    } else if (filters.includes(TOGGLED) && action < 6) client.toggle(TOGGLED);
    else if (name === 'bed' && action < 50) client.report();
    else if (name.startsWith('pub') && action < 15)
      client.publish(`kept/${own.below(4)}`, own.below(5) === 0 ? '' : `${name}-${step}`, 1, true);
    else if (name.startsWith('pub'))
      client.publish(`${pick(own, 'data', 'data', 'news')}/${name}`, `${name}-${step}`, pick(own, 0, 1, 2, 2));
  }
}

async function waitUntil(isDone: () => boolean): Promise<void> {
  for (let waitedMs = 0; !isDone(); waitedMs += 50, await elapse(50))
    if (waitedMs > RECOVERY_MS_MAX) throw new Error('A client cannot connect or subscribe.');
}

/** Waits until `lattice status` succeeds on every node. Returns the outputs of those where it never did. */
async function failingStatus({ nodes }: Site, meanwhile = (): void => {}): Promise<string[]> {
  for (const endMs = systemClock.monotonicMs() + RECOVERY_MS_MAX; ; await elapse(3_000)) {
    meanwhile();
    const results = await Promise.all(nodes.map(({ dataDir }) => lattice('status', '--data', dataDir)));
    const failing = results.filter(({ code }) => code !== 0).map(({ stdout, stderr }) => stdout + stderr);
    if (failing.length === 0 || systemClock.monotonicMs() > endMs) return failing;
  }
}

async function retainedAt(node: TestMesh): Promise<Record<string, string>> {
  const retained: Record<string, string> = {};
  const client = await connect(node, node.endpoints, { keepalive: 0 }, (topic, payload) => {
    retained[topic] = String(payload);
  });
  await client.subscribeAsync(RETAINED);
  await elapse(1_000);
  await client.endAsync();
  return retained;
}
