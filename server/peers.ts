import { Agent } from 'node:https';
import { isIP } from 'node:net';
import type { Logger } from 'pino';
import { z } from 'zod';
import { messageOf } from '../core/base/errors/index.ts';
import { systemClock as clock } from '../core/base/time/index.ts';
import { isLoopback } from '../core/net/index.ts';
import { pinnedTo } from '../core/net/links/index.ts';
import type { Mismatch } from '../core/operations/node-api.ts';
import { nodeRequest, OtherVersion } from '../core/site/local-mesh/node-client.ts';
import type { MdnsDiscovery } from '../gateway/cluster/membership/discovery/index.ts';
import { type Credentials, type NodeState, ownRecord } from './folder.ts';
import { type Sync, syncSchema } from './messages.ts';
import { OneWayPeers } from './one-way-peers.ts';
import { activeNodes, apiAddress, type NodeRecord, nodeName } from './roster.ts';

/** The interval between state exchanges with a peer that is known to be online, while the state does not change. */
const QUIET_MS = 30_000;
/**
 * The timeout for asking peers about their health. The answer is needed before a load balancer whose check of this node has failed
 * disconnects the devices.
 */
const HEALTH_TIMEOUT_MS = 1_500;

export interface PeersOptions {
  tls: Omit<Credentials, 'caKey'>;
  state: () => NodeState;
  message: () => Sync;
  receive: (sync: Sync) => Promise<void>;
  log: Logger;
}

/**
 * Exchanges the roster with the other nodes over mutual TLS, which also announces a node's new address. While a peer is
 * unreachable, it is also looked up by mDNS, in case all addresses changed. TLS verifies any address found that way.
 */
export class Peers {
  readonly #options: PeersOptions;
  readonly #agent: Agent;
  /** Each peer's last response, by node name; undefined for an unreachable node. */
  readonly #last = new Map<string, Sync | undefined>();
  /** The last message sent to each peer. */
  readonly #sent = new Map<string, { text: string; atMs: number }>();
  /** The peers that run with another protocol version. They count as unreachable. */
  readonly #mismatches = new Map<string, OtherVersion>();
  readonly #hints = new Map<string, string>();
  readonly #oneWay = new OneWayPeers();
  #health: Promise<boolean> | undefined;
  #search: { address: string; mdns: MdnsDiscovery } | undefined;

  constructor(options: PeersOptions) {
    this.#options = options;
    this.#agent = new Agent({ ...options.tls, keepAlive: true, maxCachedSessions: 0 });
  }

  get others(): NodeRecord[] {
    const { own, nodes } = this.#options.state();
    return activeNodes(nodes).filter(({ number }) => number !== own);
  }

  /** A node's last response; undefined if it is unreachable. */
  statusOf(node: NodeRecord): Sync | undefined {
    return this.#last.get(nodeName(node));
  }

  /** Whether a node runs an older or a later protocol version; undefined if it has this one, or is down. */
  mismatchOf(node: NodeRecord): Mismatch | undefined {
    const mismatch = this.#mismatches.get(nodeName(node));
    return mismatch && (mismatch.isOlder ? 'older' : 'later');
  }

  noteCall(node: NodeRecord): void {
    if (this.statusOf(node) === undefined) this.#oneWay.called(nodeName(node), clock.monotonicMs());
  }

  /** The nodes that call this one, but that it cannot reach. */
  get oneWay(): string[] {
    return this.others.map(nodeName).filter((name) => this.#oneWay.has(name, clock.monotonicMs()));
  }

  /** Exchanges state with the other nodes. Skips a node if `isSteady` holds for it and it was recently sent the same message. */
  async exchange(isSteady = (_node: NodeRecord): boolean => false): Promise<void> {
    const { others } = this;
    if (others.length === 0) return;
    const sending = { text: JSON.stringify(this.#options.message()), atMs: clock.monotonicMs() };
    const due = others.filter((node) => {
      const sent = this.statusOf(node) && this.#sent.get(nodeName(node));
      return sent?.text !== sending.text || sending.atMs - sent.atMs >= QUIET_MS || !isSteady(node);
    });
    await Promise.all(due.map((node) => this.#exchangeWith(node)));
    for (const node of due) this.#sent.set(nodeName(node), sending);
  }

  /** Whether another node accepts devices now. Never rejects. */
  isAnyHealthy(): Promise<boolean> {
    const request = { agent: this.#agent, schema: z.unknown(), timeoutMs: HEALTH_TIMEOUT_MS };
    const ask = (node: NodeRecord): Promise<unknown> =>
      nodeRequest(`https://${apiAddress(node)}/v1/health`, {
        ...request,
        servername: nodeName(node),
        ...pinnedTo(node.keyPin),
      });
    this.#health ??= Promise.any(this.others.map(ask))
      .then(
        () => true,
        () => false,
      )
      .finally(() => (this.#health = undefined));
    return this.#health;
  }

  async updateSearch(): Promise<void> {
    const state = this.#options.state();
    const own = ownRecord(state);
    const isNeeded = !isLoopback(own.host) && this.others.some((node) => this.statusOf(node) === undefined);
    const address = isNeeded ? apiAddress(own) : undefined;
    if (address === this.#search?.address) return;
    await this.#search?.mdns.stop();
    this.#search = undefined;
    if (address === undefined) return;
    const { MdnsDiscovery } = await import('../gateway/cluster/membership/discovery/index.ts');
    const mdns = new MdnsDiscovery({
      own: { site: state.siteId, name: nodeName(own) },
      address,
      clock,
      ...(isIP(own.host) === 4 && { interface: own.host }),
      onFound: ({ name }, source) => {
        if (this.#last.has(name)) this.#hints.set(name, source);
      },
      onError: (reason) => this.#options.log.debug({ reason }, 'mDNS failed'),
    });
    this.#search = { address, mdns };
    mdns.start();
  }

  async stop(): Promise<void> {
    this.#agent.destroy();
    await this.#search?.mdns.stop();
  }

  async #exchangeWith(node: NodeRecord): Promise<void> {
    const { message, receive, log } = this.#options;
    const name = nodeName(node);
    const hosts = new Set([node.host, this.#hints.get(name) ?? node.host]);
    const trust = { agent: this.#agent, servername: name, ...pinnedTo(node.keyPin) };
    const exchange = async (host: string): Promise<Sync> => {
      const url = `https://${apiAddress({ ...node, host })}`;
      // A node of another version might merge the roster and the keys, so learn the version first.
      if (this.statusOf(node) === undefined) await nodeRequest(`${url}/v1/ca`, { ...trust, schema: z.unknown() });
      return nodeRequest(`${url}/v1/sync`, { ...trust, body: message(), schema: syncSchema });
    };
    let mismatch: OtherVersion | undefined;
    const sync = await Promise.any([...hosts].map(exchange)).catch(({ errors }: AggregateError) => {
      mismatch = errors.find((error) => error instanceof OtherVersion);
      const isNews = mismatch ? !this.#mismatches.has(name) : this.statusOf(node) !== undefined;
      if (isNews) log.warn({ node: name, reason: messageOf(mismatch ?? errors[0]) }, 'node unreachable');
      return undefined;
    });
    if (mismatch) this.#mismatches.set(name, mismatch);
    else this.#mismatches.delete(name);
    this.#last.set(name, sync);
    // The node may have been removed while the request was in flight.
    if (sync === undefined || !this.others.some(({ number }) => number === node.number)) return;
    this.#hints.delete(name);
    this.#oneWay.reached(name);
    await receive(sync);
  }
}
