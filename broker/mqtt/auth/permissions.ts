import {
  type AccountDirectory,
  filtersOverlap,
  type Identity,
  NO_GRANTS,
  ROLES,
  scopeViewOf,
  viewerOf,
} from '../../../core/auth/index.ts';
import {
  filterCovers,
  isStreamTopic,
  isVia,
  MISSED_TOPIC,
  originalTopic,
  parseShareFilter,
  REMOTE_BRIDGE,
  streamSources,
} from '../../../core/protocol/index.ts';
import type { AclRule } from '../../config/acl.ts';
import { parseShardFilter } from '../../persistence/state/index.ts';
import { isOfflineFilter } from '../../topic-filters/index.ts';
import { type AccessList, type Acl, buildAcl, isAdmin, isReserved, MESH_FILTERS } from './acl.ts';
import { separatedTopic } from './bridged-topics.ts';
import { DeniedDevices } from './denied-devices.ts';
import { ScopedTopics } from './scoped-topics.ts';

const OWN_DISCOVERY_TOPIC = /^homeassistant\/\w+\/lattice_[\w-]+\/(\w+\/)?config$/;
/**
 * An ACL that was built at most this many times is cached only until another client's is built. Caching costs 700 bytes per
 * connection, and a sensor rarely needs its ACL, because the fast path caches decisions.
 */
const UNCACHED_BUILDS = 3;

export interface AccessPolicy {
  site: string;
  acl: readonly AclRule[];
  directory: Pick<AccountDirectory, 'records' | 'version'> & Partial<Pick<AccountDirectory, 'users'>>;
}

/** An ACL, with the topics of the devices that the user is limited to, if any. A topic must be allowed by both. */
type ScopedAcl = Acl & { scope?: ScopedTopics; denied?: DeniedDevices };

/** One client's permissions, kept current as its account changes. */
export class Permissions {
  static #lastBuilt: Permissions | undefined;
  readonly #policy: AccessPolicy;
  readonly #identity: Identity;
  readonly #clientId: string;
  /** For a console connection: the logged-in user, whose ACL also applies. */
  readonly #viewer: Permissions | undefined;
  readonly #isBridge: boolean;
  #builds = 0;
  #built: { acl: ScopedAcl; version: number } | undefined;

  constructor(policy: AccessPolicy, identity: Identity, clientId: string, isBridge = false) {
    this.#isBridge = isBridge;
    this.#policy = policy;
    // Give the `staff` role read-only access at the broker. Staff must switch devices such as relays through a gateway, which authorizes
    // each command and records it in the audit log.
    this.#identity = identity.role === 'staff' ? { ...identity, role: 'reader' } : identity;
    this.#clientId = clientId;
    const viewer = identity.role === 'console' ? viewerOf(clientId) : undefined;
    this.#viewer = viewer && new Permissions(policy, viewer, '');
  }

  /** Changes whenever a cached decision may be stale. */
  get version(): number {
    return this.#policy.directory.version;
  }

  /** Whether the client is another broker's bridge. */
  get isBridge(): boolean {
    return this.#isBridge || this.#policy.directory.records.get(this.#identity.username)?.bridgeSinceMs !== undefined;
  }

  /** The account that the client's messages are journalled with. */
  get account(): string {
    const { username } = this.#identity;
    return this.isBridge ? REMOTE_BRIDGE + username : username;
  }

  /**
   * The topic on which to publish this client's message. It differs from `topic` if the device in the topic was given another name, because
   * a device from another source (such as a bridge) has the same one.
   */
  topicFor(topic: string): string {
    const { role } = this.#identity;
    const isOwn = role === 'gateway' || isAdmin(this.#identity) || (role === 'device' && !this.#isBridge);
    return isOwn ? topic : separatedTopic(this.#policy, this.account, topic);
  }

  /** Whether ACL violations are dropped without disconnecting the client. Devices imported from Mosquitto rely on that. */
  get isLenient(): boolean {
    return this.#policy.directory.records.get(this.#identity.username)?.isImported === true;
  }

  /** Imported accounts count as devices, since Mosquitto does not distinguish devices from other clients. */
  get isDevice(): boolean {
    return this.#identity.role === 'device' || this.isLenient;
  }

  /** Whether the user is limited to some devices. If so, `mayRead` can depend on a message's payload as well as its topic. */
  get isScoped(): boolean {
    return this.#scope() !== undefined || this.#viewer?.isScoped === true;
  }

  mayPublish(topic: string): boolean {
    const { publish, scope } = this.#acl();
    return allows(publish, topic) && scope?.covers(topic) !== false;
  }

  /** Whether an empty message is allowed. Home Assistant, often a reader, sends one when its user deletes a device. */
  mayClear(topic: string): boolean {
    if (this.#identity.role !== 'reader' || !OWN_DISCOVERY_TOPIC.test(topic)) return this.mayPublish(topic);
    const { publish, scope } = this.#acl();
    return !publish.deny.some((entry) => entry.matches(topic)) && scope?.covers(topic) !== false;
  }

  /** Whether a message may be delivered, whichever subscription matched it. Without `payload`: whether some on the topic may. */
  mayRead(topic: string, payload?: Buffer | string): boolean {
    const { subscribe, scope, denied } = this.#acl();
    if (scope?.covers(topic, payload) === false || denied?.hides(topic, payload)) return false;
    const isAllowed = isStreamTopic(topic) ? allowsStream(subscribe, topic, payload) : allows(subscribe, topic);
    return isAllowed && (this.#viewer?.mayRead(topic, payload) ?? true);
  }

  /** Why the user's scope rules out a subscription, if it does. */
  scopeRefusalOf(filter: string): string | undefined {
    const reason = this.#scope()?.refusalOf(filter);
    return reason && `The account is limited to some devices, and ${reason}: "${filter}".`;
  }

  /** A filter is granted if it can match a readable topic. */
  maySubscribe(filter: string): boolean {
    // Nothing is routed on this topic: a session gets only the notices about itself.
    if (filter === MISSED_TOPIC) return true;
    if (this.scopeRefusalOf(filter) !== undefined) return false;
    if (filter.startsWith('$shard/')) return this.#mayUseShard(filter);
    if (filter.startsWith('$share/')) return this.#mayShare(filter);
    if (filter.startsWith('$feed/')) return false;
    if (this.isLenient) return true;
    if (!/[+#]/.test(filter) && !this.isScoped) return this.mayRead(filter);
    const { allow, deny } = this.#acl().subscribe;
    if (deny.some((entry) => filterCovers(entry.filter, filter))) return false;
    if (isStreamTopic(filter) && Object.values(streamSources(filter)).some((each) => this.maySubscribe(each)))
      return true;
    return allow.some(
      (entry) => filtersOverlap(entry.filter, filter) && (isReserved(entry.filter) || !isReserved(filter)),
    );
  }

  #mayUseShard(filter: string): boolean {
    const { role } = this.#identity;
    const inner = parseShardFilter(filter)?.filter;
    if (inner === undefined || (role !== 'gateway' && role !== 'operator')) return false;
    return MESH_FILTERS.some((wide) => filterCovers(wide, inner));
  }

  /** The whole filter must be readable: the group would lose each message assigned to a member that may not read it. */
  #mayShare(filter: string): boolean {
    const inner = parseShareFilter(filter)?.filter;
    if (inner === undefined || isReserved(inner) || isOfflineFilter(filter)) return false;
    const { share, subscribe, denied } = this.#acl();
    if (denied?.hidesSomeOf(inner)) return false;
    const isDenied = (each: string): boolean => subscribe.deny.some((entry) => filtersOverlap(entry.filter, each));
    const isCovered = (each: string): boolean =>
      share.some((entry) => filterCovers(entry.filter, each) && entry.matches(each));
    if (!isStreamTopic(inner)) return !inner.startsWith('$') && !isDenied(inner) && isCovered(inner);
    const sources = Object.values(streamSources(inner));
    if ([inner, ...sources].some(isDenied)) return false;
    return isCovered(inner) || sources.every(isCovered) || isUnrestricted({ allow: share, deny: subscribe.deny });
  }

  /** Prefers the account's current scope to the one at login, since the scope may change while a stored session lasts. */
  #scope(): ScopedTopics | undefined {
    const { site, directory } = this.#policy;
    const { scope } = directory.users?.get(this.#identity.username) ?? this.#identity;
    return scope && new ScopedTopics(site, scopeViewOf(directory, scope));
  }

  #acl(): ScopedAcl {
    const { version } = this;
    if (this.#built?.version === version) return this.#built.acl;
    const { site, acl: rules, directory } = this.#policy;
    const identity = this.#identity;
    const grants = directory.records.get(identity.username)?.acl ?? NO_GRANTS;
    const acl: ScopedAcl = buildAcl({ site, rules, identity, clientId: this.#clientId, grants });
    const scope = this.#scope();
    if (scope !== undefined) acl.scope = scope;
    const denies = acl.subscribe.deny.map(({ filter }) => filter);
    if (denies.length > 0) acl.denied = new DeniedDevices(this.#policy, identity.username, denies);
    const last = Permissions.#lastBuilt;
    if (last !== undefined && last.#builds <= UNCACHED_BUILDS) last.#built = undefined;
    Permissions.#lastBuilt = this;
    this.#builds += 1;
    this.#built = { version, acl };
    return acl;
  }
}

function allows({ allow, deny }: AccessList, topic: string): boolean {
  for (const entry of deny) if (entry.matches(topic)) return false;
  for (const entry of allow) if (entry.matches(topic)) return true;
  return false;
}

/**
 * The readings stream shows a client only what it can read elsewhere: a device's `state` topic or, for a reading of third-party
 * firmware, its `decoded` topic. The stream can also be granted and denied by its own name. A rename changes no ACL, so the rules
 * for a device's original name apply too.
 */
function allowsStream(list: AccessList, topic: string, payload?: Buffer | string): boolean {
  if (isUnrestricted(list)) return true;
  const original = originalTopic(topic, payload);
  const topics = original === undefined ? [topic] : [topic, original];
  const kinds: ('state' | 'decoded')[] =
    payload === undefined ? ['state', 'decoded'] : [isVia(payload, 'decoder') ? 'decoded' : 'state'];
  const covers = (entries: AccessList['allow'], kind: 'state' | 'decoded'): boolean =>
    topics.some((each) => {
      const source = streamSources(each)[kind];
      return entries.some((entry) => entry.matches(each) || entry.matches(source));
    });
  return !covers(list.deny, 'state') && kinds.some((kind) => !covers(list.deny, kind) && covers(list.allow, kind));
}

/** A grant of `#` excludes `decoded` as a control topic, but without a deny it covers the firmware's own messages. */
function isUnrestricted({ allow, deny }: AccessList): boolean {
  return deny.length === 0 && allow.some(({ filter }) => filter === '#');
}

/** The permissions of a user on whose behalf a gateway makes a request. */
export function permissionsOf(
  policy: AccessPolicy,
  { username, role }: { username: string; role: string },
): Permissions {
  return new Permissions(policy, { username, role: ROLES.find((each) => each === role) ?? 'client' }, '');
}

/** The defaults of a role, without grants or configured rules. */
function ofRole(identity: Identity, site: string): Permissions {
  return new Permissions({ site, acl: [], directory: { records: new Map(), version: 0 } }, identity, '');
}

export function mayPublish(identity: Identity, site: string, topic: string): boolean {
  return ofRole(identity, site).mayPublish(topic);
}

export function maySubscribe(identity: Identity, site: string, filter: string): boolean {
  return ofRole(identity, site).maySubscribe(filter);
}
