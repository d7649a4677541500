import { LatticeError } from '../base/errors/index.ts';
import { Cache } from '../base/structures/index.ts';
import { SHADOW_KINDS } from './shadow/topics.ts';

/**
 * Topics are mesh/v1/{site}/{device}/{kind}; shadow kinds have several levels. Brokers and gateways publish their health with
 * their own id as the device.
 */
export const MESH_ROOT = 'mesh/v1';

export const TOPIC_KINDS = [
  /** A reading: flat JSON, QoS 1. See reading.ts. */
  'state',
  /** Many buffered readings in one message, QoS 1. See senml.ts. */
  'backfill',
  /** A gateway's copy of a message that was not canonical JSON, for live views: QoS 0. */
  'decoded',
  /** `online` or `offline`, retained, QoS 1; `offline` is the last will. */
  'availability',
  /** Device metadata: JSON, retained, QoS 1. See device-meta.ts. */
  'meta',
  /** Readings that the device dropped, QoS 1. See gap.ts. */
  'gap',
  /** Commands to the device, QoS 1: device-command.ts; to a broker: broker-command.ts. */
  'cmd',
  /** Command replies: JSON; QoS 1 from a device, 0 from a broker. */
  'reply',
  /** Health of a broker or gateway: JSON, QoS 0, every 5 s. See health.ts. */
  'health',
  /** Messages dropped between brokers: JSON, QoS 1. See link-gap.ts. */
  'linkgap',
  /** An anomaly that the gateway detected: JSON, QoS 1. See alert.ts. */
  'alert',
  /** A device lock-out: JSON, retained. See device-access.ts. */
  'access',
  /** `lattice device remove` ran: gateways and consoles drop the device's live state. `{}`, QoS 1, not retained. */
  'removed',
  /** A rejected message, with code and reason: JSON. See dead-letter.ts. */
  'deadletter',
  /**
   * A device's time request (core/device/clock-sync/mesh-time/follow/messages.ts), or a clock probe between gateways
   * (gateway/clock-sync/probe/packet.ts). QoS 0.
   */
  'time',
  /** The response to a device's time request: JSON, QoS 0. */
  'now',
  /** CRDT state from another site, whose name takes the device's level: encrypted, QoS 0. See gateway/devices/live-state. */
  'sync',
  /** A device's request for its program's secrets, and the encrypted response. QoS 0. See core/device/link/secrets.ts. */
  '$secrets/get',
  '$secrets',
  ...SHADOW_KINDS,
] as const;

export type TopicKind = (typeof TOPIC_KINDS)[number];

export interface MeshTopic {
  site: string;
  device: string;
  kind: TopicKind;
}

/** Names the probe devices of `lattice doctor`. */
export const PROBE_DEVICE_PREFIX = 'lattice-doctor-';

/** A probe's readings reach the store, but are excluded from the fleet and from delivery accounting. */
export function isProbe(device: string): boolean {
  return device.startsWith(PROBE_DEVICE_PREFIX);
}

const SOURCE_LENGTH_MAX = 200;
const NAME = /^[A-Za-z0-9._-]{1,64}$/;

export function isMeshName(text: string): boolean {
  return NAME.test(text);
}

/** Throws TOPIC_INVALID for an invalid site or device name. */
export function meshTopic(site: string, device: string, kind: TopicKind): string {
  for (const name of [site, device]) {
    if (!isMeshName(name)) throw new LatticeError('TOPIC_INVALID', `"${name}" is not valid in a topic.`);
  }
  return `${MESH_ROOT}/${site}/${device}/${kind}`;
}

/** An omitted part matches anything. */
export function meshFilter(parts: { site?: string; device?: string; kind?: TopicKind } = {}): string {
  return `${MESH_ROOT}/${parts.site ?? '+'}/${parts.device ?? '+'}/${parts.kind ?? '+'}`;
}

const PARSED_MAX = 10_000;
const parsed = new Cache<string, Readonly<MeshTopic>>(PARSED_MAX);
/** Caches the last result, since one message's topic is parsed several times in a row, and the main cache may be full. */
let last: { topic: string; found: MeshTopic } | undefined;

export function parseMeshTopic(topic: string): Readonly<MeshTopic> | undefined {
  if (!topic.startsWith('mesh/v1/')) return undefined;
  const known = topic === last?.topic ? last.found : parsed.get(topic);
  if (known !== undefined) return known;
  const found = parseUncached(topic);
  if (found === undefined) return undefined;
  parsed.set(topic, found);
  last = { topic, found };
  return found;
}

function parseUncached(topic: string): MeshTopic | undefined {
  const parts = topic.split('/');
  if (parts.length < 5) return undefined;
  const [, , site, device] = parts as [string, string, string, string];
  const kind = parts.length === 5 ? (parts[4] as string) : parts.slice(4).join('/');
  if (!isMeshName(site) || !isMeshName(device) || !isTopicKind(kind)) return undefined;
  return { site, device, kind };
}

/** Parses `mesh/v1/{site}/{device}/{metric}`. The metric may have several levels; the first must not be a topic kind. */
export function parseMetricTopic(topic: string): { site: string; device: string; metric: string } | undefined {
  if (!topic.startsWith(`${MESH_ROOT}/`)) return undefined;
  const [, , site = '', device = '', first = '', ...rest] = topic.split('/');
  if (!isMeshName(site) || !isMeshName(device) || first === '' || first === 'shadow' || isTopicKind(first))
    return undefined;
  return { site, device, metric: [first, ...rest].join('.') };
}

/** Names the sender of any topic, even a malformed one. Outside the mesh's topics the device is the topic itself. */
export function sourceOfTopic(topic: string): { site: string; device: string } {
  const name = topic.slice(0, SOURCE_LENGTH_MAX);
  const [, , site = '', device = name] = name.startsWith(`${MESH_ROOT}/`) ? name.split('/') : [];
  return { site, device };
}

function isTopicKind(text: string): text is TopicKind {
  return (TOPIC_KINDS as readonly string[]).includes(text);
}

/** Whether an MQTT filter matches a topic (MQTT 3.1.1 section 4.7, with the rule on a leading `$`). */
export function filterMatches(filter: string, topic: string): boolean {
  const filterLevels = filter.split('/');
  const topicLevels = topic.split('/');
  if (topic.startsWith('$') && (filterLevels[0] === '#' || filterLevels[0] === '+')) return false;
  for (let level = 0; level < filterLevels.length; level++) {
    if (filterLevels[level] === '#') return true;
    if (level >= topicLevels.length) return false;
    if (filterLevels[level] !== '+' && filterLevels[level] !== topicLevels[level]) return false;
  }
  return filterLevels.length === topicLevels.length;
}

/** Whether `wide` matches every topic that `filter` matches. */
export function filterCovers(wide: string, filter: string): boolean {
  // `#` and `+` do not match topics that begin with $ [MQTT-4.7.2-1].
  if (filter.startsWith('$') && !wide.startsWith('$')) return false;
  const wideLevels = wide.split('/');
  const levels = filter.split('/');
  for (let at = 0; at < wideLevels.length; at++) {
    const wideLevel = wideLevels[at];
    const level = levels[at];
    if (wideLevel === '#') return true;
    if (level === undefined || level === '#') return false;
    if (wideLevel !== '+' && wideLevel !== level) return false;
  }
  return levels.length === wideLevels.length;
}
