import { cp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { expect } from 'vitest';
import { createFederation } from '../../../broker/federation/index.ts';
import { type BrokerDeps, brokerConfigSchema } from '../../../broker/index.ts';
import { eventually } from '../../support/eventually.ts';
import { FaultProxy } from '../../support/fault-proxy.ts';
import { freePorts } from '../../support/free-port.ts';
import { cleanup, startBroker, type TestBroker, testConfig } from '../support/harness.ts';
import { newFolder } from '../support/store.ts';

/** Links that time out in two seconds. */
const federate: NonNullable<BrokerDeps['federate']> = (options) =>
  createFederation({
    ...options,
    limits: { ...options.limits, keepAliveMs: 500, silenceMsMax: 2_000, reconnectMsMax: 300, handshakeMsMax: 1_000 },
  });

/** Copies the data folder of a broker that may be running. */
export const copyFolder = (from: string, to: string): Promise<void> =>
  cp(from, to, { recursive: true, filter: (path) => !/lock|\.tmp/.test(path) });

/** In-process brokers. The links of the first, `a`, pass through proxies, so that it can fail without a word. */
export class Site {
  readonly brokers = new Map<string, TestBroker>();
  readonly #proxies = new Map<string, FaultProxy>();
  readonly #ports = new Map<string, number>();
  readonly #parts: Record<string, unknown>;
  #folder = '';
  /** Which datagrams are lost. */
  loses = (_to: string, _kind: string): boolean => false;

  private constructor(parts: Record<string, unknown>) {
    this.#parts = parts;
  }

  static async start(ids: string[], parts: Record<string, unknown> = {}): Promise<Site> {
    const site = new Site({ sessions: { claimTimeoutMs: 200 }, ...parts });
    site.#folder = await newFolder();
    for (const [index, port] of (await freePorts(ids.length)).entries()) {
      const proxy = await FaultProxy.open(port);
      cleanup(() => proxy.close());
      site.#ports.set(ids[index] as string, port);
      site.#proxies.set(ids[index] as string, proxy);
    }
    for (const id of ids.toReversed()) await site.boot(id);
    await site.linked();
    const isCopied = ({ log }: TestBroker): boolean => log.some(({ msg }) => msg.includes('with two copies'));
    if ('ack' in parts) await eventually(() => expect([...site.brokers.values()].every(isCopied)).toBe(true));
    return site;
  }

  at(id: string): TestBroker {
    return this.brokers.get(id) as TestBroker;
  }

  peersOf(id: string): { id: string; host: string; port: number }[] {
    return [...this.#ports]
      .filter(([other]) => other !== id)
      .map(([other, port]) => ({
        id: other,
        host: '127.0.0.1',
        port: id === 'a' ? this.#proxies.get(other)!.port : port,
      }));
  }

  async boot(id: string, deps: Partial<BrokerDeps> = {}): Promise<void> {
    const links = { listen: { port: this.#ports.get(id) }, peers: this.peersOf(id) };
    const lossy: typeof federate = (options) => {
      const federation = federate(options);
      const send = federation.send.bind(federation);
      federation.send = (to, kind, body) => this.loses(to, kind) || send(to, kind, body);
      return federation;
    };
    this.brokers.set(
      id,
      await startBroker({ ...this.#parts, id, links }, { federate: lossy, ...deps }, join(this.#folder, id)),
    );
  }

  linked(): Promise<void> {
    return eventually(() => {
      for (const { broker } of this.brokers.values()) expect(broker.reachable()).toHaveLength(this.brokers.size - 1);
    });
  }

  isolate(ids: Iterable<string> = this.#proxies.keys()): void {
    for (const id of ids) this.#proxies.get(id)?.stall();
  }

  heal(): void {
    for (const proxy of this.#proxies.values()) {
      proxy.mend();
      proxy.reset();
    }
  }

  /** Cuts the power of `a`: its folder stays as it was before the stop. */
  async kill(): Promise<void> {
    const { dataDir, stop } = this.at('a');
    this.isolate();
    await copyFolder(dataDir, `${dataDir}-crashed`);
    await stop();
    await rm(dataDir, { recursive: true });
    await cp(`${dataDir}-crashed`, dataDir, { recursive: true });
  }

  async revive({ isWiped = false } = {}): Promise<void> {
    if (isWiped) await rm(this.at('a').dataDir, { recursive: true });
    this.heal();
    await this.boot('a');
    await this.linked();
  }

  /** Removes `a` from the site. */
  async remove(): Promise<void> {
    this.brokers.delete('a');
    this.#ports.delete('a');
    for (const [id, { broker }] of this.brokers) {
      const { links } = brokerConfigSchema.parse(
        await testConfig(this.#folder, { id, links: { listen: { port: 0 }, peers: this.peersOf(id) } }),
      );
      broker.setPeers(links.peers, ['a']);
    }
  }
}
