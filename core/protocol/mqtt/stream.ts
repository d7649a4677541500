import { MESH_ROOT } from '../topics.ts';

/** The readings stream: gateways publish every stored reading on `$readings/{site}/{device}`, as flat JSON at QoS 1. */
export const STREAM_ROOT = '$readings';
/** On this topic, a broker tells a persistent subscriber of the stream which readings it does not get. */
export const MISSED_TOPIC = '$SYS/lattice/missed';
export type Missed = {
  code: 'SESSION_QUEUE_FULL' | 'SESSIONS_LOST' | 'SESSION_INCOMPLETE';
  message: string;
  count?: number;
};
const SHARE_PREFIX = /^\$share\/[^/]+\//;
const STREAMED_NAMES_MAX = 64;

/**
 * The values of the payload's `_via`, which is set if a reading did not arrive on its device's `state` topic. It came on a third-party
 * topic (`decoder`), as past data that was sent late (`backfill`), or on a single metric's topic (`metric`).
 */
export type StreamVia = 'decoder' | 'backfill' | 'metric';

export function streamTopic(site = '+', device = '+'): string {
  return `${STREAM_ROOT}/${site}/${device}`;
}

/** Whether a topic or filter is in the stream's namespace. A leading wildcard does not match `$`, so this is a prefix test. */
export function isStreamTopic(topic: string): boolean {
  return topic.startsWith(STREAM_ROOT) && (topic[STREAM_ROOT.length] ?? '/') === '/';
}

/** Like `isStreamTopic`, but also for a shared subscription. */
export function isStreamFilter(filter: string): boolean {
  return isStreamTopic(filter.replace(SHARE_PREFIX, ''));
}

/** The names of the site's devices that stream filters select. It is `['+']` for a wildcard, and for more than a few dozen names. */
export function streamedDevices(filters: Iterable<string>, site: string): string[] {
  const names = new Set<string>();
  for (const filter of filters) {
    const [, ofSite, name] = filter.replace(SHARE_PREFIX, '').replace('#', '+/+').split('/');
    if (name === undefined || (ofSite !== site && ofSite !== '+')) continue;
    if (name === '+' || names.add(name).size > STREAMED_NAMES_MAX) return ['+'];
  }
  return [...names];
}

/** The mesh topics that carry the same devices' readings as a stream topic or filter. Their ACLs and link filters apply to it. */
export function streamSources(topic: string): { state: string; decoded: string } {
  const [, site = '+', device = '+'] = topic.replace('#', '+').split('/');
  return { state: `${MESH_ROOT}/${site}/${device}/state`, decoded: `${MESH_ROOT}/${site}/${device}/decoded` };
}

/** Whether a stream payload has this `_via`, or any. Quotes within JSON strings are escaped, so a device's text cannot imitate it. */
export function isVia(payload: Buffer | string, via: StreamVia | '' = ''): boolean {
  return payload.includes(`"_via":"${via}`);
}

/** The topic that a renamed device's stream message would have had, from the `_original` name that ends its payload. */
export function originalTopic(topic: string, payload: Buffer | string = ''): string | undefined {
  const key = ',"_original":"';
  const at = payload.lastIndexOf(key);
  if (at < 0) return undefined;
  return streamTopic(topic.split('/')[1], payload.slice(at + key.length, -'"}'.length).toString());
}
