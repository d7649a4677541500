import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { seededRandom } from '../../../core/base/random/index.ts';
import { type Clock, systemClock } from '../../../core/base/time/index.ts';
import type { ConsensusStatus } from '../../../core/protocol/index.ts';
import { ClockService, clockConfigSchema, type TimeTopics } from '../../../gateway/clock-sync/index.ts';
import type { Consensus } from '../../../gateway/cluster/bootstrap/index.ts';
import { freePorts } from '../../support/free-port.ts';
import { MemoryNetwork } from '../../support/memory-transport.ts';

const SITE = 'home';
const SITE_KEY = 'the key of a site, for tests';

/** A fake consensus whose leader is chosen by the test. */
class FakeConsensus {
  readonly driver = 'raft';
  readonly transport;
  readonly #isByMqtt: boolean;
  readonly #site: ClockSite;
  readonly #name: string;
  #listener: (token: number | undefined) => void = () => {};

  constructor(site: ClockSite, name: string, transport: Consensus['transport'], isByMqtt: boolean) {
    this.#site = site;
    this.#name = name;
    this.transport = transport;
    this.#isByMqtt = isByMqtt;
  }

  get listen() {
    const { names, ports } = this.#site;
    return { host: '127.0.0.1', port: ports[names.indexOf(this.#name)] as number };
  }

  async status(): Promise<ConsensusStatus> {
    const { leader, term, ports, names } = this.#site;
    const members = names.map((name, at) => ({
      name,
      role: 'voter' as const,
      ...(this.#isByMqtt ? {} : { address: `127.0.0.1:${ports[at]}` }),
    }));
    return { driver: 'raft', role: leader === this.#name ? 'leader' : 'follower', leader, term, revision: 0, members };
  }

  onLeadership(listener: (token: number | undefined) => void): () => void {
    this.#listener = listener;
    this.tell();
    return () => {
      this.#listener = () => {};
    };
  }

  onMembers(listener: (names: string[]) => void): () => void {
    listener([...this.#site.names]);
    return () => {};
  }

  tell(): void {
    const { leader, term } = this.#site;
    this.#listener(leader === this.#name ? term : undefined);
  }
}

export interface SiteClock {
  service: ClockService;
  agreement: FakeConsensus;
}

interface AddOptions {
  time?: Record<string, unknown>;
  /** Offset of the wall clock. */
  aheadMs?: number;
  /** Use only MQTT: the gateway has no peer addresses or peer connections. */
  isByMqtt?: boolean;
  /** Time spent suspended, which advances the wall clock and the uptime. */
  sleptMs?: () => number;
}

/** One site's clock services in this process, with real sockets and threads. The test chooses the leader. */
export class ClockSite {
  readonly names: string[];
  ports: number[] = [];
  leader = '';
  term = 0;
  folder = '';
  /** Warnings and errors logged by the services. */
  readonly logged: string[] = [];
  readonly clocks = new Map<string, SiteClock>();
  readonly #network = new MemoryNetwork(systemClock);
  readonly #topics = new Map<string, Set<(payload: Uint8Array) => void>>();

  constructor(names: string[]) {
    this.names = [...names];
  }

  async open(): Promise<void> {
    this.folder = await mkdtemp(join(tmpdir(), 'lattice-clocks-'));
    this.ports = await freePorts(this.names.length);
  }

  async add(name: string, options: AddOptions = {}): Promise<ClockService> {
    const { time = {}, aheadMs = 0, isByMqtt = false, sleptMs = () => 0 } = options;
    const own = { site: SITE, name };
    const clock: Clock = {
      monotonicMs: () => systemClock.monotonicMs(),
      wallMs: () => systemClock.wallMs() + aheadMs + sleptMs(),
      setTimer: (delayMs, callback) => systemClock.setTimer(delayMs, callback),
    };
    const transport = this.#network.transport(own);
    const others = isByMqtt ? [] : this.names.filter((peer) => peer !== name);
    for (const peer of others) transport.setPeer({ name: peer, host: '127.0.0.1', port: 1 });
    await transport.start();
    const agreement = new FakeConsensus(this, name, transport, isByMqtt);
    const service = new ClockService({
      config: clockConfigSchema.parse({ roundMs: 200, ...(isByMqtt ? { probe: { port: 0 } } : {}), ...time }),
      agreement: agreement as unknown as Consensus,
      own,
      gateways: this.names,
      siteKey: SITE_KEY,
      dataDir: this.folder,
      topics: this.#topicsOf(),

      clock,
      uptimeMs: () => systemClock.monotonicMs() + sleptMs(),
      random: seededRandom(name),
      log: pino({ level: 'warn' }, { write: (line) => this.logged.push(line) }),
    });
    this.clocks.set(name, { service, agreement });
    await service.start();
    return service;
  }

  lead(name: string): void {
    this.leader = name;
    this.term += 1;
    for (const { agreement } of this.clocks.values()) agreement.tell();
  }

  async remove(name: string): Promise<void> {
    await this.clocks.get(name)?.service.stop();
    this.clocks.delete(name);
  }

  async close(): Promise<void> {
    for (const name of [...this.clocks.keys()]) await this.remove(name);
    await rm(this.folder, { recursive: true, force: true });
  }

  /** The largest difference between the clocks at one instant. */
  spreadMs(): number {
    const atMs = systemClock.monotonicMs();
    const all = [...this.clocks.values()].map(({ service }) => service.meshAt(atMs).ms);
    return Math.max(...all) - Math.min(...all);
  }

  /** An in-memory broker with exact topic matching. */
  #topicsOf(): TimeTopics {
    return {
      publish: (topic, payload) => {
        const copy = Uint8Array.from(payload);
        setImmediate(() => {
          for (const listener of this.#topics.get(topic) ?? []) listener(copy);
        });
        return true;
      },
      onMessage: (topic, listener) => {
        const listeners = this.#topics.get(topic) ?? new Set();
        this.#topics.set(topic, listeners.add(listener));
        return () => listeners.delete(listener);
      },
    };
  }
}
