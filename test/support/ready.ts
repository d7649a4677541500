import { once } from 'node:events';
import { type IncomingMessage, get as plainGet } from 'node:http';
import { get as tlsGet } from 'node:https';
import { text } from 'node:stream/consumers';
import type { GatewayStatus } from '../../core/protocol/index.ts';
import type { Endpoints } from '../../core/site/local-mesh/index.ts';
import { eventually } from './eventually.ts';

/** A part that takes longer to respond counts as paused. */
const RESPONSE_MS = 3_000;

/**
 * The one ready signal of test nodes: resolves once the site's brokers are linked, and each gateway has its broker, a leader, a shard map
 * and the current settings. A site cannot get there while one of its brokers or gateways is down, so the wait then ends at once.
 */
export async function untilReady(endpoints: Endpoints): Promise<void> {
  await eventually(async () => {
    const missing = await missingIn(endpoints);
    if (missing.length > 0)
      throw new Error(`The site is not ready: ${missing.join(', ')}. If it cannot be, use launch() instead of up().`);
  });
}

async function missingIn({ brokers, gateways, username, password }: Endpoints): Promise<string[]> {
  /** The body of a successful response. Rejects if waiting cannot help: without a response, or if an older release lacks the route. */
  async function read(url: string): Promise<string | undefined> {
    // Trusting the site's CA would affect the whole process, and the site's clock may be set to another year.
    const options = { auth: `${username}:${password}`, agent: false, rejectUnauthorized: false, timeout: RESPONSE_MS };
    const request = (url.startsWith('https:') ? tlsGet : plainGet)(url, options);
    request.on('timeout', () => request.destroy()).on('error', () => {});
    const [response] = (await once(request, 'response')) as [IncomingMessage];
    const body = await text(response);
    const { statusCode = 0 } = response;
    if (statusCode >= 400 && statusCode < 500) throw new Error(body);
    return statusCode === 200 ? body : undefined;
  }
  async function ofBroker({ id, http }: Endpoints['brokers'][number]): Promise<string[]> {
    if (http === undefined || brokers.length === 1) return [];
    const metrics = await read(`${http}/metrics`);
    return metrics === undefined || /^lattice_link_up\b.* 0$/m.test(metrics) ? [`${id} lacks a link`] : [];
  }
  async function ofGateway({ id, http }: Endpoints['gateways'][number]): Promise<string[]> {
    const [status, settings] = await Promise.all([read(`${http}/status`), read(`${http}/settings?local=true`)]);
    if (status === undefined || settings === undefined) return [`${id} refuses requests`];
    const { brokerUp, agreement, sharding, problems = [] }: GatewayStatus = JSON.parse(status);
    const has = {
      'its broker': brokerUp,
      'a leader': agreement?.driver !== 'raft' || agreement.leader !== undefined,
      'a shard map': sharding?.epoch !== 0,
      'the current settings':
        JSON.parse(settings).state === 'current' && !problems.some(({ code }) => code === 'SETTINGS_NOT_LOADED'),
    };
    return Object.entries(has).flatMap(([what, isThere]) => (isThere ? [] : `${id} lacks ${what}`));
  }
  const parts = await Promise.allSettled([...brokers.map(ofBroker), ...gateways.map(ofGateway)]);
  return parts.every((part) => part.status === 'fulfilled') ? parts.flatMap(({ value }) => value) : [];
}
