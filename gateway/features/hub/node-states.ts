import { tryParseJson } from '../../../core/base/bytes/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import {
  digestOf,
  hashOf,
  ITEMS,
  type Item,
  LAST_KEY,
  STATE_LIMITS,
  type StateSection,
} from '../../../core/hub/state.ts';
import type { SiteFigures } from '../../../core/operations/sites.ts';
import { isMeshName } from '../../../core/protocol/index.ts';
import { migrateSiteItem } from '../../../migrations/hub.ts';
import type { SharedState, StateValue } from '../../cluster/crdt/index.ts';

/**
 * The CRDT collection with one document per `SITE/NODE`. A document has a leaf with the prefix ITEM for each reported item, such as a
 * device or alert, and the leaves CONTACT, FIGURES and WHOLE.
 */
const COLLECTION = 'hub-node';
const [ITEM, CONTACT, FIGURES, WHOLE] = ['=i.', '=contact', '=figures', '=whole'];
const NODES_MAX = 16;
/** The size limit on the state of all of a site's nodes. It leaves room for old items that a resend in progress has yet to replace. */
const SITE_BYTES_MAX = 6 * STATE_LIMITS.bytes;
const LEAF_BYTES = 200;
const CONTACT_STEP_MS = 1_000;
const CLOCK_SKEW_MS = 60_000;

/** An item that a node reported, such as a device or an alert: its hash as sent, and its validated JSON (empty if the item is invalid). */
type Saved = [hash: number, json: string];

export interface NodeState {
  site: string;
  node: string;
  contactMs: number;
  /** `contactMs` on the monotonic clock, so that a clock step does not change the age of the last contact. */
  heardMs: number;
  about?: Item<'about'> | undefined;
  figures?: SiteFigures | undefined;
  /** When the node's last state section arrived. Undefined until the hub has received its complete state once. */
  wholeMs: number | undefined;
  /** The node's alerts, cached once they have been parsed. */
  alerts?: [string, Item<'alert'>][] | undefined;
  events?: [string, Item<'event'>][] | undefined;
  unreadableAlerts?: string[] | undefined;
  /** Increases whenever one of the items that the node reports, such as a device or an alert, changes. */
  revision: number;
}

/** Keeps what the nodes of connected sites have reported in the hub's CRDT state. */
export class NodeStates {
  readonly stop: () => void;
  readonly #shared: Pick<SharedState, 'state' | 'write'>;
  readonly #clock: Clock;
  readonly #sites = new Map<string, Map<string, NodeState>>();
  /** The keys of each site's CRDT documents, one per node. Removed nodes are included, since their documents may still hold tombstones. */
  readonly #docKeys = new Map<string, Set<string>>();
  #revision = 0;

  constructor(shared: Pick<SharedState, 'state' | 'write'>, clock: Clock) {
    [this.#shared, this.#clock] = [shared, clock];
    for (const { key } of shared.state.docs(COLLECTION)) this.#index(key, CONTACT);
    this.stop = shared.state.onChange(({ collection, key, leaf }) => {
      if (collection === COLLECTION) this.#index(key, leaf);
    });
  }

  /** A site's nodes, ordered by their last contact, with the most recent last. */
  of(site: string): NodeState[] {
    return [...(this.#sites.get(site)?.values() ?? [])].sort((one, other) => one.heardMs - other.heardMs || 0);
  }

  /** A node's valid items of one kind, by name. */
  *items<Kind extends 'alert' | 'event' | 'device'>(of: NodeState, kind: Kind): Generator<[string, Item<Kind>]> {
    for (const [key, [, json]] of this.#saved(of.site, of.node))
      if (json && key.startsWith(`${kind}/`))
        yield [key.slice(kind.length + 1), migrateSiteItem(kind, JSON.parse(json))];
  }

  alertsOf(node: NodeState): [string, Item<'alert'>][] {
    node.alerts ??= [...this.items(node, 'alert')];
    return node.alerts;
  }

  eventsOf(node: NodeState): [string, Item<'event'>][] {
    node.events ??= [...this.items(node, 'event')];
    return node.events;
  }

  unreadableAlertsOf(of: NodeState): string[] {
    of.unreadableAlerts ??= [...this.#saved(of.site, of.node)].flatMap(([key, [, json]]) =>
      !json && key.startsWith('alert/') ? key.slice('alert/'.length) : [],
    );
    return of.unreadableAlerts;
  }

  hasInvalid({ site, node }: NodeState): boolean {
    return [...this.#saved(site, node).values()].some(([, json]) => json === '');
  }

  noteContact(site: string, node: string): void {
    const [nowMs, known] = [Math.floor(this.#clock.wallMs()), this.#sites.get(site)?.get(node)];
    if (known === undefined) for (const old of this.of(site).slice(0, 1 - NODES_MAX)) this.#remove(old);
    if (known === undefined || Math.abs(nowMs - known.contactMs) >= CONTACT_STEP_MS)
      this.#write(site, node, CONTACT, nowMs);
  }

  /**
   * For an undo: overwrites a device's description, or the time zone if `device` is undefined. The hub's checksum of each node's state then
   * differs from the node's own, so a node that is still connected sends its version again.
   */
  revert(site: string, device: string | undefined, value: string | undefined): void {
    for (const { node, about } of this.of(site)) {
      if (device) this.#write(site, node, `${ITEM}device/${device}`, value ? [0, value] : undefined);
      else if (about) this.#write(site, node, `${ITEM}about`, [0, JSON.stringify({ ...about, timeZone: value })]);
    }
  }

  forget(site: string): void {
    for (const node of this.of(site)) this.#remove(node);
  }

  /** Applies a node's state report, and returns the digest of its stored items. Throws STATE_FULL before changing any item. */
  apply(site: string, node: string, { set, range, figures }: StateSection): Uint8Array {
    this.noteContact(site, node);
    const before = this.#saved(site, node);
    const after = new Map([...before].filter(([key]) => !range || key <= range[0] || key > range[1]));
    for (const [key, value] of new Map(set)) {
      if (value === null) after.delete(key);
      else after.set(key, validated(key, value));
    }
    let growthBytes = 0;
    for (const [key, [, json]] of after) growthBytes += json.length - (before.get(key)?.[1].length ?? -LEAF_BYTES);
    for (const [key, [, json]] of before) if (!after.has(key)) growthBytes -= json.length;
    if (growthBytes > 0 && this.#bytesOf(site) + growthBytes > SITE_BYTES_MAX)
      throw new LatticeError('STATE_FULL', `A site's labels and alerts may take ${SITE_BYTES_MAX} bytes.`);
    for (const key of new Set([...before.keys(), ...after.keys()]))
      if (String(before.get(key)) !== String(after.get(key))) this.#write(site, node, ITEM + key, after.get(key));
    if (figures) this.#write(site, node, FIGURES, figures as StateValue);
    const {
      about: { nodes = [] } = {},
      wholeMs,
      contactMs,
    } = this.of(site).find((each) => each.node === node) as NodeState;
    if (wholeMs !== undefined || range?.[1] === LAST_KEY) this.#write(site, node, WHOLE, contactMs);
    for (const other of nodes.includes(node) ? this.of(site) : []) if (!nodes.includes(other.node)) this.#remove(other);
    return digestOf([...after.values()].map(([hash]) => hash));
  }

  /** The size of a site's state. It includes removed items, whose tombstones stay until every node of the hub has seen them. */
  #bytesOf(site: string): number {
    let bytes = 0;
    for (const key of this.#docKeys.get(site) ?? []) {
      for (const { value } of this.#shared.state.doc(COLLECTION, key)?.leaves() ?? [])
        bytes += LEAF_BYTES + (Array.isArray(value) ? (value as Saved)[1].length : 0);
    }
    return bytes;
  }

  #saved(site: string, node: string): Map<string, Saved> {
    const saved = new Map<string, Saved>();
    for (const { leaf, value } of this.#shared.state.doc(COLLECTION, `${site}/${node}`)?.leaves() ?? [])
      if (value !== undefined && leaf.startsWith(ITEM)) saved.set(leaf.slice(ITEM.length), value as Saved);
    return saved;
  }

  #remove({ site, node }: NodeState): void {
    const leaves = [...(this.#shared.state.doc(COLLECTION, `${site}/${node}`)?.leaves() ?? [])];
    for (const { leaf, value } of leaves)
      if (value !== undefined && leaf !== CONTACT) this.#write(site, node, leaf, undefined);
    this.#write(site, node, CONTACT, undefined);
  }

  #write(site: string, node: string, leaf: string, value: StateValue | undefined): void {
    this.#shared.write({ collection: COLLECTION, key: `${site}/${node}`, leaf }, value);
  }

  #index(key: string, changed: string): void {
    const read = <T>(leaf: string) => this.#shared.state.doc(COLLECTION, key)?.leaf(leaf)?.value as T | undefined;
    const [site = '', node = ''] = key.split('/');
    const [nodes, contactMs] = [this.#sites.getOrInsertComputed(site, () => new Map()), read<number>(CONTACT)];
    this.#docKeys.getOrInsertComputed(site, () => new Set<string>()).add(key);
    const known: NodeState | undefined = nodes.get(node);
    if (contactMs === undefined) return void nodes.delete(node);
    const ageMs = this.#clock.wallMs() - contactMs;
    // A contact in the future dates from before the clock was set back, so it cannot count as recent.
    const heardMs = ageMs < -CLOCK_SKEW_MS ? Number.NEGATIVE_INFINITY : this.#clock.monotonicMs() - Math.max(0, ageMs);
    const about =
      known && changed !== `${ITEM}about`
        ? known.about
        : migrateSiteItem('about', tryParseJson<Item<'about'>>(read<Saved>(`${ITEM}about`)?.[1] || ''));
    nodes.set(node, {
      site,
      node,
      contactMs,
      heardMs: known?.contactMs === contactMs ? known.heardMs : heardMs,
      about,
      figures: read(FIGURES),
      wholeMs: read(WHOLE),
      alerts: changed.startsWith(ITEM) ? undefined : known?.alerts,
      events: changed.startsWith(ITEM) ? undefined : known?.events,
      unreadableAlerts: changed.startsWith(ITEM) ? undefined : known?.unreadableAlerts,
      revision: known && !changed.startsWith(ITEM) ? known.revision : ++this.#revision,
    });
  }
}

function validated(key: string, value: unknown): Saved {
  const [[kind, name = ''], json] = [key.split('/'), JSON.stringify(value)];
  const isKnown = key === 'about' || ((kind === 'alert' || kind === 'event' || kind === 'device') && isMeshName(name));
  const fits = isKnown && Buffer.byteLength(json) <= STATE_LIMITS.itemBytes;
  const item = fits ? ITEMS[kind as keyof typeof ITEMS].safeParse(value).data : undefined;
  return [hashOf(key, json), item ? JSON.stringify(item) : ''];
}
