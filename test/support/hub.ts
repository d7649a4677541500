import { expect } from 'vitest';
import { LatticeError } from '../../core/base/errors/index.ts';
import type { Input, Operation, Output } from '../../core/clients/gateway-client/index.ts';
import { HUB } from '../../core/operations/hub.ts';
import { hubWith } from '../../gateway/features/hub/feature.ts';
import type { ReceiverFactory } from '../../gateway/features/hub/receiver.ts';
import { FEATURES } from '../../gateway/features/index.ts';
import { uplinkWith } from '../../gateway/features/uplink/feature.ts';
import type { SourceFactory } from '../../gateway/features/uplink/source.ts';
import { SITE_KEY, startBroker } from '../broker/support/harness.ts';
import { allServices, gatewayAt, OPERATOR } from '../gateway/lone-gateway.ts';
import { eventually } from './eventually.ts';

interface NodeOptions {
  /**
   * If `sources` or `receivers` is given, the gateway runs only the uplink and hub features, with these sources and receivers. By default
   * it runs all features, as in production.
   */
  sources?: SourceFactory[];
  receivers?: ReceiverFactory[];
  /** Overrides of the gateway's configuration. Without `store`, the store is unreachable. */
  config?: object;
}

export type TestNode = Awaited<ReturnType<typeof startNode>>;

/**
 * Runs a broker and a gateway in this process until the test ends. With the default `siteKey`, the test credentials from
 * test/broker/support/harness.ts are valid.
 */
export async function startNode({ sources, receivers, config }: NodeOptions = {}, siteKey: string = SITE_KEY) {
  const broker = await startBroker({ siteKey });
  const features = sources || receivers ? [hubWith(receivers), uplinkWith(sources)] : FEATURES;
  const admin = { brokers: [{ id: 'broker-1', host: '127.0.0.1', port: broker.port }] };
  const gateway = await gatewayAt(broker.port, features, {
    siteKey,
    admin,
    uplink: { intervalMs: 200 },
    ...config,
  });
  const site = allServices(gateway);
  // A gateway serves requests before its Raft member has started, and before it has loaded the site's settings.
  await eventually(() => site.cluster.agreement.coordinator.get('ready'));
  await eventually(() => expect(site.settings.state).toBe('current'));
  async function call<Op extends Operation>(op: Op, body?: Input<Op, 'body'>, name = '') {
    const authorization = `Basic ${btoa(`${OPERATOR.username}:${OPERATOR.password}`)}`;
    const response = await fetch(gateway.url + op.path.replace(/:\w+/, name), {
      method: op.method,
      headers: { authorization, ...(body ? { 'content-type': 'application/json' } : {}) },
      body: body ? JSON.stringify(body) : null,
    });
    const result = JSON.parse(await response.text());
    if (!response.ok) throw new LatticeError(result.code, result.detail);
    return result as Output<Op, 'response'>;
  }
  const invite = async (name: string, more: Partial<Input<typeof HUB.invite, 'body'>> = {}): Promise<string> =>
    (await call(HUB.invite, { name, urls: [gateway.url], ...more })).token;
  return { ...gateway, broker, site, call, invite };
}

export const startHub = (options?: NodeOptions): Promise<TestNode> => startNode(options, 'the-site-key-of-the-hub');

/** Starts a site and connects it to the hub. */
export async function startSite(hub: TestNode, name: string, options?: NodeOptions): Promise<TestNode> {
  const node = await startNode(options);
  await node.call(HUB.connect, { token: await hub.invite(name) });
  return node;
}
