import { codeOf } from '../../../core/base/errors/index.ts';
import { type Clock, delay } from '../../../core/base/time/index.ts';
import {
  hostOf,
  type InterfaceAddress,
  interfaceAddresses,
  reachableHosts,
  withHost,
} from '../../../core/net/index.ts';
import type { Coordinator } from '../../cluster/coordination/index.ts';
import type { SiteGroup } from '../../cluster/transactions/index.ts';
import { ADDRESSES_PREFIX } from '../desired-config/index.ts';

/*
 * Keys of the URLs at which devices reach a site's gateways; other sites' rollouts read them too. A gateway's first URL is under
 * NAME, further ones under NAME/1, NAME/2 and so on.
 */

const prefixOf = (site: string): string => `${ADDRESSES_PREFIX}${site}/`;
const RETRY_MS = 1_000;
const REFRESH_MS = 15_000;
const URLS_PER_GATEWAY_MAX = 8;
const ADDRESSES_MAX = 64 * URLS_PER_GATEWAY_MAX;

type Group = Pick<Coordinator, 'get' | 'put'>;

interface Announcer {
  site: string;
  name: string;
  clock: Clock;
  signal: AbortSignal;
}

/** The gateways' download URLs, interleaved by host: a device gets only the first 16, so each host appears before any repeats. */
export async function gatewayAddresses(group: SiteGroup, site: string): Promise<Map<string, string>> {
  const prefix = prefixOf(site);
  const { keyValues } = await group.range({ prefix }, { limit: ADDRESSES_MAX });
  const byHost = Map.groupBy(keyValues, ({ value }) => URL.parse(value)?.hostname);
  const ranked = [...byHost.values()].flatMap((entries) => entries.map((entry, rank) => ({ ...entry, rank })));
  return new Map(ranked.sort((a, b) => a.rank - b.rank).map(({ key, value }) => [key.slice(prefix.length), value]));
}

/** Publishes one URL of this gateway, retrying until it is committed. Never rejects. */
export function announceAddress(group: Group, options: Announcer & { url: string }): Promise<void> {
  const { site, name, url, signal } = options;
  const key = `${prefixOf(site)}${name}`;
  return retried(options, async () => {
    if ((await group.get(key, { signal }))?.value !== url) await group.put(key, url, { signal });
  });
}

/** Keeps this gateway's published URLs equal to `urls()`, which a DHCP lease may change, until aborted. Never rejects. */
export async function keepAddressesAnnounced(
  group: Group & Pick<Coordinator, 'range' | 'delete'>,
  options: Announcer & { urls: () => string[] },
): Promise<void> {
  const { site, name, clock, signal } = options;
  const prefix = `${prefixOf(site)}${name}/`;
  let announced: string | undefined;
  while (!signal.aborted) {
    const urls = options.urls().slice(0, URLS_PER_GATEWAY_MAX);
    if (urls.join() !== announced) {
      for (const [index, url] of urls.entries()) {
        await announceAddress(group, { ...options, name: index === 0 ? name : `${name}/${index}`, url });
      }
      await retried(options, async () => {
        for (const { key } of (await group.range({ prefix }, { signal })).keyValues) {
          if (Number(key.slice(prefix.length)) >= urls.length) await group.delete({ key }, { signal });
        }
      });
      announced = urls.join();
    }
    await delay(clock, REFRESH_MS, signal, 'coarse');
  }
}

async function retried({ clock, signal }: Announcer, change: () => Promise<void>): Promise<void> {
  while (!signal.aborted) {
    try {
      return await change();
    } catch (error) {
      if (codeOf(error) === 'COORDINATION_REJECTED') return;
      await delay(clock, RETRY_MS, signal);
    }
  }
}

/** Where devices download from: the configured URL, else one for each address that the listener serves. Never empty. */
export function reachableUrls(
  listening: string,
  configured: string | undefined,
  interfaces: readonly InterfaceAddress[] = interfaceAddresses(),
): string[] {
  if (configured !== undefined) return [configured.replace(/\/$/, '')];
  const hosts = reachableHosts(hostOf(listening), interfaces);
  return (hosts.length > 0 ? hosts : ['127.0.0.1']).map((host) => withHost(new URL(listening).origin, host));
}
