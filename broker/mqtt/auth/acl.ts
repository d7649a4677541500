import { ADMIN_USERNAME, accountTopic, type Identity } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/errors/index.ts';
import {
  BROKERS_TOPIC,
  filterCovers,
  HOME_ASSISTANT_STATUS_TOPIC,
  isMeshName,
  MESH_ROOT,
  parseShareFilter,
  type TopicKind,
} from '../../../core/protocol/index.ts';
import { parseShardFilter } from '../../persistence/state/index.ts';
import { isAwayFilter } from '../shared-subscriptions/index.ts';

const MESH = `${MESH_ROOT}/#`;
const HOME_ASSISTANT = 'homeassistant/#';
const SYSTEM = '$SYS/#';
const OPEN = [MESH, HOME_ASSISTANT];

/**
 * Bytes of the longest topic or filter that clients may use. MQTT allows 65,535; the broker adds the prefix of a shard's space,
 * keeps topics in its caches, and tells peers of them.
 */
export const TOPIC_BYTES_MAX = 1_024;

/** TOPIC_INVALID when a topic or a filter is too long. */
export function topicFault(topic: string): LatticeError | undefined {
  const bytes = Buffer.byteLength(topic);
  if (bytes <= TOPIC_BYTES_MAX) return undefined;
  return new LatticeError('TOPIC_INVALID', `The topic is ${bytes} bytes long; the limit is ${TOPIC_BYTES_MAX}.`);
}

/** What a device may say. Of its shadow that is what it reports; what is desired of it (`shadow/set`) is not for it to say. */
const DEVICE_KINDS: readonly TopicKind[] = [
  ...(['state', 'backfill', 'availability', 'meta', 'gap', 'time', 'reply'] as const),
  ...(['shadow/get', 'shadow/update'] as const),
];

/** What an account may do at a site, as filters; whatever one of them covers is allowed. */
interface Acl {
  publish: readonly string[];
  subscribe: readonly string[];
  /**
   * The same for shared subscriptions. A member takes messages away from the others, and all groups of a topic are written to the
   * journal with each message, so who may only read has none.
   */
  share: readonly string[];
  /** Whether it may subscribe inside of shard spaces, to filters that `subscribe` covers. */
  shards: boolean;
}

/** Rights are asked for with every message, so they are looked up once for each login and site. */
const known = new WeakMap<Identity, { site: string; acl: Acl }>();

function aclOf(identity: Identity, site: string): Acl {
  const cached = known.get(identity);
  if (cached?.site === site) return cached.acl;
  const acl = aclByRole(identity, site);
  known.set(identity, { site, acl });
  return acl;
}

/** The table of rights, one row for each role. */
function aclByRole({ username, role }: Identity, site: string): Acl {
  const accounts = accountTopic(site, '+');
  switch (role) {
    case 'device': {
      if (!isMeshName(username)) return { publish: [], subscribe: [], share: [], shards: false };
      const own = `${MESH_ROOT}/${site}/${username}`;
      // Health is what brokers and gateways say of themselves, dead letters what they say of devices, `now` what they say to them.
      const publish = DEVICE_KINDS.map((kind) => `${own}/${kind}`);
      const subscribe = [`${own}/#`, HOME_ASSISTANT_STATUS_TOPIC, BROKERS_TOPIC];
      return { publish, subscribe, share: [`${own}/#`], shards: false };
    }
    case 'gateway':
      return {
        publish: [MESH, HOME_ASSISTANT],
        subscribe: [MESH, HOME_ASSISTANT, BROKERS_TOPIC],
        share: OPEN,
        shards: true,
      };
    case 'console':
      return { publish: [], subscribe: [MESH, HOME_ASSISTANT, SYSTEM, accounts], share: [], shards: false };
    case 'reader':
      return {
        publish: [HOME_ASSISTANT_STATUS_TOPIC],
        subscribe: [MESH, HOME_ASSISTANT, SYSTEM],
        share: [],
        shards: false,
      };
    case 'operator': {
      const publish = username === ADMIN_USERNAME ? [...OPEN, accounts] : OPEN;
      return { publish, subscribe: [...publish, SYSTEM], share: OPEN, shards: true };
    }
    default:
      return role satisfies never;
  }
}

export function mayPublish(identity: Identity, site: string, topic: string): boolean {
  return aclOf(identity, site).publish.some((allowed) => filterCovers(allowed, topic));
}

export function maySubscribe(identity: Identity, site: string, filter: string): boolean {
  const { subscribe, share, shards } = aclOf(identity, site);
  if (filter.startsWith('$shard/')) {
    const sharded = parseShardFilter(filter);
    return shards && sharded !== undefined && subscribe.some((allowed) => filterCovers(allowed, sharded.filter));
  }
  const shared = filter.startsWith('$share/') ? parseShareFilter(filter) : undefined;
  if (shared === undefined) return subscribe.some((allowed) => filterCovers(allowed, filter));
  // The spaces of shards and $SYS are not shared, and groups with the mark are for brokers among themselves.
  if (shared.filter.startsWith('$') || isAwayFilter(filter)) return false;
  return share.some((allowed) => filterCovers(allowed, shared.filter));
}
