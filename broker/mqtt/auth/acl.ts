import { ADMIN_USERNAME, accountTopic, type Grants, type Identity } from '../../../core/auth/index.ts';
import {
  ALERT_TOPIC_PREFIX,
  BROKERS_TOPIC,
  FEED_RESPONSE_TOPIC,
  filterMatches,
  HOME_ASSISTANT_STATUS_TOPIC,
  isStreamTopic,
  KEY_OFFER_TOPIC,
  MESH_ROOT,
  STREAM_ROOT,
  TOPIC_KINDS,
  type TopicKind,
} from '../../../core/protocol/index.ts';
import { accountFilters, auditNoticeTopic, keyUseFilter } from '../../../core/site/accounts/index.ts';
import type { AclRule } from '../../config/acl.ts';

/** Clients without a username share this identity. No account name begins with `$`. */
export const ANONYMOUS: Identity = { username: '$anonymous', role: 'client' };

const MESH_PREFIX = `${MESH_ROOT}/`;
export const MESH_FILTERS = [`${MESH_PREFIX}#`, 'homeassistant/#'];
const SYSTEM = '$SYS/#';
/** A Mosquitto bridge publishes its status and its will here. */
const BRIDGE_STATE = '$SYS/broker/connection/%c/state';

const DEVICE_KINDS: readonly TopicKind[] = [
  ...(['state', 'backfill', 'availability', 'meta', 'gap', 'time', 'reply'] as const),
  ...(['shadow/get', 'shadow/update', '$secrets/get'] as const),
];
const CONTROL_KINDS = TOPIC_KINDS.filter((kind) => !DEVICE_KINDS.includes(kind));
/** Mesh topics that brokers, gateways and operators publish. */
const CONTROL_TOPIC = new RegExp(`^${MESH_PREFIX}[^/]*/[^/]*/(${CONTROL_KINDS.map(RegExp.escape).join('|')})$`);
/** The discovery messages and entity states that gateways publish. */
const ENTITY_TOPIC = /^homeassistant\/(?:lattice\/|[^/]+\/lattice_[^/_]*_)/;

/** Whether a topic or filter is in the account records' namespace, which no grant covers. */
export function isReserved(topic: string): boolean {
  return topic.startsWith('lattice/v1/');
}

/** One ACL filter. Every connection has several, so they avoid per-instance closures. */
class Entry {
  readonly filter: string;
  /** The filter up to its first wildcard; undefined without one. */
  readonly #prefix: string | undefined;
  readonly #isExcluded: ((topic: string) => boolean) | undefined;

  constructor(filter: string, isExcluded?: (topic: string) => boolean) {
    const wildcardAt = filter.search(/[+#]/);
    this.filter = filter;
    this.#prefix = wildcardAt < 0 ? undefined : filter.slice(0, wildcardAt);
    this.#isExcluded = isExcluded;
  }

  /** Whether the topic matches the filter and is not excluded, as reserved and control topics can be. */
  matches(topic: string): boolean {
    return this.#covers(topic) && this.#isExcluded?.(topic) !== true;
  }

  /** Runs for every delivery, so the common filter shapes avoid splitting the topic. */
  #covers(topic: string): boolean {
    const { filter } = this;
    const prefix = this.#prefix;
    if (prefix === undefined) return topic === filter;
    if (filter === '#') return !topic.startsWith('$');
    if (filter[prefix.length] !== '#') return topic.startsWith(prefix) && filterMatches(filter, topic);
    return topic.startsWith(prefix) || (topic.length === prefix.length - 1 && prefix.startsWith(topic));
  }
}

const exact = (filter: string): Entry => new Entry(filter);
const NO_ENTRIES: readonly Entry[] = [];
const NO_RULES: AccessList = { allow: NO_ENTRIES, deny: NO_ENTRIES };
const EVERYTHING = new Entry('#', isReserved);
/** Calls are for operators: their arguments and results may hold secrets. */
const CALL_TOPIC = new RegExp(`^${MESH_PREFIX}[^/]*/[^/]*/(cmd|reply|\\$secrets(/get)?)$`);
const READER_READS = new Entry('#', (topic) => isReserved(topic) || CALL_TOPIC.test(topic));
const DEVICE_READS = [HOME_ASSISTANT_STATUS_TOPIC, BROKERS_TOPIC, KEY_OFFER_TOPIC].map(exact);
/**
 * Devices may not publish to the gateways' Home Assistant topics. The rest of `homeassistant/#` is not denied, because hubs
 * announce their own devices there.
 */
const DEVICE_DENIALS = [new Entry('homeassistant/#', (topic) => !ENTITY_TOPIC.test(topic))];

/** Concatenates with no spare capacity, and without copying if one list is empty. */
function joined(one: readonly Entry[], other: readonly Entry[]): readonly Entry[] {
  if (one.length === 0) return other.length === 0 ? NO_ENTRIES : other;
  return other.length === 0 ? one : one.concat(other);
}

export interface AccessList {
  allow: readonly Entry[];
  deny: readonly Entry[];
}

/** Everything that applies to one client: its role, its account's grants and the configured rules. */
export interface Acl {
  publish: AccessList;
  subscribe: AccessList;
  /**
   * Filters allowed in shared subscriptions. A group member takes messages from the others, so read-only roles need an explicit
   * grant.
   */
  share: readonly Entry[];
}

export interface AclSources {
  site: string;
  identity: Identity;
  clientId: string;
  grants: Grants;
  rules: readonly AclRule[];
}

type Access = 'publish' | 'subscribe';

export function buildAcl(sources: AclSources): Acl {
  const { username, role } = sources.identity;
  const base = roleDefaults(sources);
  // Exempt the mesh's own processes and the admin from configured ACL rules, so that no rule can lock them out.
  const isSystem = role === 'gateway' || role === 'console' || role === 'store' || isAdmin({ username, role });
  const custom = (access: Access): AccessList => (isSystem ? NO_RULES : customList(sources, access));
  const [publish, subscribe] = [custom('publish'), custom('subscribe')];
  const bridgeState = isSystem ? [] : expand(BRIDGE_STATE, sources, false).map(exact);
  const readable = joined(base.subscribe, subscribe.allow);
  return {
    publish: {
      allow: joined(joined(base.publish, publish.allow), bridgeState),
      deny: joined(publish.deny, role === 'device' ? DEVICE_DENIALS : NO_ENTRIES),
    },
    subscribe: { allow: readable, deny: joined(subscribe.deny, NO_ENTRIES) },
    share: role === 'reader' || role === 'console' || role === 'store' ? subscribe.allow : readable,
  };
}

export function isAdmin({ username, role }: Identity): boolean {
  return role === 'operator' && username === ADMIN_USERNAME;
}

function roleDefaults(sources: AclSources): Record<Access, Entry[]> {
  const { identity, site, rules } = sources;
  const accounts = exact(accountTopic(site, '+'));
  const notices = auditNoticeTopic(site, '+');
  switch (identity.role) {
    case 'device': {
      const own = expand(`${MESH_PREFIX}${site}/%u/#`, sources, false);
      return {
        publish: own.map((filter) => granted(filter, 'publish')),
        subscribe: own.map(exact).concat(DEVICE_READS),
      };
    }
    case 'gateway':
      return {
        publish: [...MESH_FILTERS, `${ALERT_TOPIC_PREFIX}${site}/+`, `${STREAM_ROOT}/+/+`, notices].map(exact),
        subscribe: [...MESH_FILTERS, BROKERS_TOPIC, FEED_RESPONSE_TOPIC, notices].map(exact),
      };
    case 'console':
      return { publish: [], subscribe: [EVERYTHING, exact(SYSTEM), accounts] };
    case 'store':
      return { publish: [exact(notices)], subscribe: [...accountFilters(site), BROKERS_TOPIC].map(exact) };
    case 'staff':
    case 'reader':
      return { publish: [exact(HOME_ASSISTANT_STATUS_TOPIC)], subscribe: [READER_READS, exact(SYSTEM)] };
    case 'operator': {
      const publish = isAdmin(identity) ? [EVERYTHING, accounts] : [EVERYTHING];
      const keyUse = isAdmin(identity) ? [exact(keyUseFilter(site))] : [];
      return { publish, subscribe: publish.concat(keyUse, exact(SYSTEM), exact(FEED_RESPONSE_TOPIC)) };
    }
    case 'client': {
      const isOpen = identity === ANONYMOUS && rules.every(({ allow }) => allow === undefined);
      if (!isOpen) return { publish: [], subscribe: [] };
      return { publish: [granted('#', 'publish')], subscribe: [granted('#', 'subscribe'), exact('$SYS/broker/#')] };
    }
    default:
      return identity.role satisfies never;
  }
}

function customList(sources: AclSources, access: Access): AccessList {
  const { identity, grants } = sources;
  const role = identity === ANONYMOUS ? 'anonymous' : identity.role;
  const rules = sources.rules.filter(
    (rule) =>
      (rule.access === access || rule.access === 'both') &&
      (rule.users?.includes(identity.username) ?? true) &&
      (rule.roles?.some((each) => each === role) ?? true),
  );
  const allow = [...grants[access], ...rules.flatMap((rule) => rule.allow ?? [])];
  const deny = [...grants.deny, ...rules.flatMap((rule) => rule.deny ?? [])];
  return {
    allow: allow
      .flatMap((pattern) => expand(pattern, sources, false))
      .filter((filter) => !isReserved(filter))
      .map((filter) => granted(filter, access)),
    deny: deny.flatMap((pattern) => expand(pattern, sources, true)).map(exact),
  };
}

/**
 * Substitutes `%u` and `%c`. Clients choose their ids, so a value that is not a plain topic level voids an allow rule and becomes
 * `+` in a deny rule.
 */
function expand(pattern: string, { identity, clientId }: AclSources, isDeny: boolean): string[] {
  if (identity === ANONYMOUS && pattern.includes('%u')) return [];
  let isVoid = false;
  const levels = pattern.split('/').map((level) => {
    if (!/%[uc]/.test(level)) return level;
    const text = level.replace(/%[uc]/g, (name) => (name === '%u' ? identity.username : clientId));
    if (/^[^$/+#][^/+#]*$/.test(text)) return text;
    isVoid = !isDeny;
    return '+';
  });
  const filter = levels.join('/');
  // Void an allow rule that expands into `mesh/`: with `%c/#`, the client id `mesh` would get every device's topics.
  const entersMesh = !isDeny && levels[0] === 'mesh' && !pattern.startsWith('mesh/');
  return isVoid || entersMesh ? [] : [filter];
}

/** Grants cover control topics only explicitly: a read filter must begin with mesh/v1/, and a publish filter must name the last level, such as `cmd`. */
function granted(filter: string, access: Access): Entry {
  const reachesControl = access === 'publish' ? CONTROL_TOPIC.test(filter) : filter.startsWith(MESH_PREFIX);
  const reachesAlerts = access === 'subscribe' && filter.startsWith(ALERT_TOPIC_PREFIX);
  return new Entry(filter, exclusionOf(access, reachesControl, reachesAlerts));
}

const exclusions = new Map<string, (topic: string) => boolean>();

function exclusionOf(access: Access, reachesControl: boolean, reachesAlerts: boolean): (topic: string) => boolean {
  return exclusions.getOrInsertComputed(
    `${access} ${reachesControl} ${reachesAlerts}`,
    () => (topic) =>
      isReserved(topic) ||
      (!reachesAlerts && topic.startsWith(ALERT_TOPIC_PREFIX)) ||
      (!reachesControl && CONTROL_TOPIC.test(topic)) ||
      (access === 'publish' && isStreamTopic(topic)) ||
      (access === 'publish' && topic.startsWith('$SYS') && !filterMatches('$SYS/broker/connection/+/state', topic)),
  );
}
