import {
  type AccountDirectory,
  FACTS_ACCOUNT,
  filtersOverlap,
  isDeviceDeny,
  parentsOf,
  scopeFactsSchema,
} from '../../../core/auth/index.ts';
import {
  entityDeviceFinder,
  filterMatches,
  isStreamTopic,
  MESH_ROOT,
  meshTopic,
  originalTopic,
  parseMeshTopic,
  streamTopic,
} from '../../../core/protocol/index.ts';
import type { Finding } from '../../../core/protocol/status/finding.ts';
import { findingOf } from '../../../core/protocol/wording/problem-text.ts';
import type { AclRule } from '../../config/acl.ts';

interface Policy {
  site: string;
  acl: readonly AclRule[];
  directory: Pick<AccountDirectory, 'records'>;
}

/** The mesh topics that carry a device's values. */
const KINDS = ['state', 'backfill', 'decoded', 'alert'];
/** The cache is cleared at this size, since publishers choose the names. */
const CACHED_MAX = 100_000;

const ADVICE = " Choose the user's devices with `lattice user set`, and take the rule out of `broker.acl`.";

/** The broker rules that single out readers or staff for a deny, which hides nothing from them over HTTP. */
export function incompleteDenies(rules: readonly AclRule[], directory: Pick<AccountDirectory, 'users'>): Finding[] {
  return rules.flatMap(({ deny: filter, access, users, roles }) => {
    if (filter === undefined || !isDeviceDeny(filter) || access === 'publish') return [];
    if (!(roles?.includes('reader') ?? users)) return [];
    const names = users ?? [...directory.users.keys()];
    const user = names.find((name) => ['reader', 'staff'].includes(directory.users.get(name)?.role ?? ''));
    return user === undefined ? [] : findingOf('DENY_INCOMPLETE', { user, filter }, undefined, ADVICE);
  });
}

/**
 * The devices that a client's denies hide. Gateways copy readings to other topics, so a deny of the topic on which a device reports must
 * withhold those copies too. Where the broker cannot tell which of an account's devices a deny means, it hides them all.
 */
export class DeniedDevices {
  readonly #policy: Policy;
  readonly #username: string;
  readonly #own: string[];
  readonly #foreign: string[];
  readonly #cache = new Map<string, boolean>();

  constructor(policy: Policy, username: string, denies: readonly string[]) {
    [this.#policy, this.#username] = [policy, username];
    const isOwn = (filter: string): boolean => filter.startsWith(`${MESH_ROOT}/`) || filter.startsWith('$');
    [this.#own, this.#foreign] = [denies.filter(isOwn), denies.filter((filter) => !isOwn(filter))];
  }

  /** Whether a message carries values of a hidden device. */
  hides(topic: string, payload?: Buffer | string): boolean {
    const { site, directory } = this.#policy;
    const mesh = parseMeshTopic(topic);
    if (mesh !== undefined) return mesh.site === site && KINDS.includes(mesh.kind) && this.#isHidden(mesh.device);
    if (isStreamTopic(topic)) {
      const [, of, device = ''] = (originalTopic(topic, payload) ?? topic).split('/');
      return of === site && this.#isHidden(device);
    }
    if (!topic.startsWith('homeassistant/')) return false;
    const record = directory.records.get(FACTS_ACCOUNT);
    const { find, ownNames } = entities.getOrInsertComputed(record ?? directory, () =>
      readEntities(site, record ?? {}),
    );
    const device = find(topic);
    return device !== undefined && (this.#isHidden(device) || this.#isHidden(ownNames.get(device) ?? device));
  }

  /** Whether a filter matches such messages of a device with an account, which a member of a shared subscription would discard. */
  hidesSomeOf(filter: string): boolean {
    const { site, directory } = this.#policy;
    const copies = [streamTopic(site), `${MESH_ROOT}/${site}/+/decoded`, 'homeassistant/lattice/#'];
    if (!copies.some((each) => filtersOverlap(each, filter))) return false;
    const named = /^(?:\$readings|mesh\/v1)\/[^/]+\/([^/+#]+)/.exec(filter)?.[1];
    if (named !== undefined) return this.#isHidden(named);
    return directory.records.entries().some(([name, { isRemoved }]) => !isRemoved && this.#isHidden(name));
  }

  #isHidden(device: string): boolean {
    if (this.#cache.size >= CACHED_MAX) this.#cache.clear();
    return this.#cache.getOrInsertComputed(device, () => {
      if (device === this.#username) return false;
      const { site } = this.#policy;
      const topics = [meshTopic(site, device, 'state'), streamTopic(site, device)];
      if (this.#own.some((deny) => topics.some((topic) => filterMatches(deny, topic)))) return true;
      const sources = [device, ...parentsOf(device)].flatMap((account) => this.#publishedBy(account));
      // A user or an anonymous client may publish for a device. Then only the name connects the two.
      const levels = [device, device.slice(device.indexOf('.') + 1)];
      return this.#foreign.some(
        (deny) =>
          sources.some((each) => filtersOverlap(each, deny)) || deny.split('/').some((level) => levels.includes(level)),
      );
    });
  }

  /** The topics outside the mesh that an account may publish. */
  #publishedBy(account: string): string[] {
    const record = this.#policy.directory.records.get(account);
    if (record === undefined) return [];
    const rules = this.#policy.acl.filter(
      ({ access, users, roles }) =>
        access !== 'subscribe' &&
        users?.includes(account) !== false &&
        roles?.some((role) => role === record.role) !== false,
    );
    return [...(record.acl?.publish ?? []), ...rules.flatMap(({ allow }) => allow ?? [])].map((filter) =>
      filter.replaceAll('%u', account).replace(/[^/]*%c[^/]*/g, '+'),
    );
  }
}

const entities = new WeakMap<object, ReturnType<typeof readEntities>>();

/** Home Assistant's topics have a device's present name, and a deny has the one in its own topics. */
function readEntities(site: string, record: Record<string, unknown>) {
  const renamed = scopeFactsSchema.safeParse(record['facts']).data?.renamed ?? [];
  const ownNames = new Map(renamed.map(([own, present]) => [present, own]));
  return { find: entityDeviceFinder(site, [...ownNames.keys()]), ownNames };
}
