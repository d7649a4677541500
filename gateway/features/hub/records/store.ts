import { LatticeError } from '../../../../core/base/errors/index.ts';
import { minus, type Span, union } from '../../../../core/base/time/index.ts';
import {
  type Cursor,
  type Kind,
  keyOf,
  RECORDS,
  type Recorded,
  type RecordsSection,
  START,
} from '../../../../core/hub/records.ts';
import { digestOf, hashOf, STATE_LIMITS } from '../../../../core/hub/state.ts';
import { ALERT_HISTORY_MAX } from '../../../../core/protocol/index.ts';
import type { SharedState, StateValue } from '../../../cluster/crdt/index.ts';
import type { Branch } from '../receiver.ts';

/**
 * The CRDT collection of sites' records. Per site, the document `heads` lists the branches (stretches of history between restores or
 * reinstallations), and `moved` the device renames and merges that the hub has applied. Per branch, `items` mirrors the site's records, and
 * `kept` holds those that the site can add but not change, plus earlier versions of items for an undo, under `DELETION/KEY`.
 */
const COLLECTION = 'hub-records';
const KEPT = /^(?:event|act|move)\//;
/**
 * Key patterns of the items whose change or removal (`changed`) or addition (`added`) can be undone. Additions count because a new item,
 * such as a backdated price, can also alter reports about the past.
 */
const UNDOABLE = { changed: /^(?:price|rule|place|silence|note)\//, added: /^(?:price|rule|place|silence)\// };
const BYTES = { leaf: 200, branch: 50_000 };
/**
 * A site over its quota loses its oldest events, but none that arrived within this time, so that a flood of events erases nothing recent.
 */
const PROTECTED_MS = 400 * 86_400_000;
const EXPIRED_AT_ONCE = 2_000;

/**
 * A stored record. The number is the hash of the record as sent (in an `items` CRDT document) or its arrival time (in a `kept` document).
 * The string is its validated JSON, or empty if none is stored.
 */
type Saved = [number, string];

export interface Head extends Branch {
  rank: number;
  cursor: Cursor;
  /** The periods of which the hub has all alert events. */
  covered: Span[];
  /** When the hub's copy of the records was first and last complete, and the number of the site's newest alert event at `lastMs`. */
  whole?: { firstMs: number; lastMs: number; sequence: number };
  isWhole?: boolean;
  hasInvalid?: boolean;
}

/** The hub's copy of one connected site's alert history, rules, notes and prices, held in the hub's CRDT state. */
export class RecordStore {
  readonly site: string;
  readonly #shared: Pick<SharedState, 'state' | 'write'>;

  constructor(shared: Pick<SharedState, 'state' | 'write'>, site: string) {
    [this.#shared, this.site] = [shared, site];
  }

  /** The metadata of each branch of the site's history, oldest first. Each restore or reinstallation of the site starts a new branch. */
  heads(): Head[] {
    return Array.from(this.#read('heads').values(), ([, json]): Head => JSON.parse(json)).sort(
      (a, b) => a.rank - b.rank,
    );
  }

  /**
   * Lists a branch's records of one kind. `doc` selects the site's latest versions (`items`), or the records that the site cannot change
   * afterwards (`kept`), such as alert events and the branch's initial prices.
   */
  list<K extends Kind>(
    { id }: Head,
    doc: 'items' | 'kept',
    kind: K,
    arrivedMsMax = Number.POSITIVE_INFINITY,
  ): Recorded<K>[] {
    return [...this.#read(`${id}/${doc}`, `=${kind}/`)].flatMap(([, [ms, json]]) =>
      json && ms <= arrivedMsMax ? JSON.parse(json) : [],
    );
  }

  /** Whether the hub has ever moved the site's readings between these names. */
  hasMoved(from: string, to: string): boolean {
    return this.#has('moved', `${from}/${to}`);
  }

  noteMoved(from: string, to: string): void {
    if ((this.#doc('moved')?.size ?? 0) < STATE_LIMITS.items) this.#write('moved', `${from}/${to}`, [0, '']);
  }

  forgetMoved(from: string, to: string): void {
    this.#write('moved', `${from}/${to}`, undefined);
  }

  undo(deletion: string): void {
    for (const { id } of this.heads())
      for (const [key, saved] of this.#read(`${id}/kept`, `=${deletion}/`))
        this.#write(`${id}/items`, key.slice(deletion.length + 1), saved[1] ? saved : undefined);
  }

  drop(deletion: string): void {
    for (const { id } of this.heads())
      for (const key of this.#read(`${id}/kept`, `=${deletion}/`).keys()) this.#write(`${id}/kept`, key, undefined);
  }

  /**
   * Stores a section and returns its acknowledgement. Throws HUB_OVER_QUOTA before it adds anything. `open` returns the id of a deletion,
   * under which the earlier versions of changed items are saved for an undo.
   */
  apply(branch: Branch, section: RecordsSection, nowMs: number, bytesMax: number, open?: () => string): Buffer {
    const { set, range, audit, end } = section;
    const heads = this.heads();
    const known = heads.find(({ id }) => id === branch.id);
    const head: Head = { cursor: START, covered: [], ...known, ...branch, rank: (heads.at(-1)?.rank ?? 0) + 1 };
    const before = this.#read(`${head.id}/items`);
    const after = new Map([...before].filter(([key]) => !range || key <= range[0] || key > range[1]));
    const kept = new Map<string, Saved>();
    // The branches of the site's history to check for duplicate events. Reports ignore a branch that was never completely received
    // (`whole`), so an event that only such a branch holds must be stored again.
    const shown = heads.filter(({ id, whole }) => whole || id === head.id);
    const admit = (key: string, value: unknown): string => {
      const kind = key.split('/')[0] as Kind;
      if (!Object.hasOwn(RECORDS, kind)) return '';
      const json = JSON.stringify(RECORDS[kind].safeParse(value).data);
      if (json === undefined || Buffer.byteLength(json) > STATE_LIMITS.itemBytes) {
        head.hasInvalid = true;
        return '';
      }
      // An event is keyed by its id and not its content, so that a site cannot alter it by sending another version.
      const keptKey = keyOf(kind, kind === 'event' ? key : json);
      if (KEPT.test(key) && !shown.some(({ id }) => this.#has(`${id}/kept`, keptKey))) kept.set(keptKey, [nowMs, json]);
      return kind === 'event' ? '' : json;
    };
    for (const [key, value] of set) {
      if (value === null) after.delete(key);
      else after.set(key, [hashOf(key, JSON.stringify(value)), admit(key, value)]);
    }
    for (const act of audit?.acts ?? []) admit('act/', act);
    if (audit && audit.after <= head.cursor[0]) head.cursor = audit.to;
    const digest = digestOf(Array.from(after.values(), ([hash]) => hash));
    head.isWhole = end?.digest === digest.readUInt32BE() && end.cursor === head.cursor[0];
    if (end && head.isWhole) {
      const { whole } = head;
      // A site keeps its last ALERT_HISTORY_MAX events, so none was missed unless more than that have occurred since the last full copy.
      const isUnbroken = whole && end.sequence - whole.sequence <= ALERT_HISTORY_MAX;
      const added = minus([[isUnbroken ? whole.lastMs : Math.max(end.sinceMs, head.cursor[2]), nowMs]], head.others);
      head.covered = union(head.covered, added, Number.POSITIVE_INFINITY).slice(-500);
      head.whole = { firstMs: whole?.firstMs ?? nowMs, lastMs: nowMs, sequence: end.sequence };
      if (!whole) for (const [key, [, json]] of after) if (key.startsWith('price/')) kept.set(key, [nowMs, json]);
    }
    const changed = [...after].filter(([key, saved]) => String(saved) !== String(before.get(key)));
    const addedBytes = [...changed, ...kept].reduce(
      (sum, [, [, json]]) => sum + BYTES.leaf + json.length,
      known ? 0 : BYTES.branch,
    );
    if (addedBytes > 0 && this.#bytes(heads) + addedBytes > bytesMax) {
      if (this.#expire(heads, nowMs - PROTECTED_MS)) return this.apply(branch, section, nowMs, bytesMax, open);
      throw new LatticeError(
        'HUB_OVER_QUOTA',
        `The alert events and notes of ${this.site} fill their room at the hub. Raise --series-max there.`,
      );
    }
    const removed = [...before.keys()].filter((key) => !after.has(key));
    const undoable = [...changed.map(([key]) => key), ...removed].filter((key) =>
      UNDOABLE[before.has(key) ? 'changed' : 'added'].test(key),
    );
    const deletion = known?.whole && undoable.length > 0 && open?.();
    for (const key of deletion ? undoable : [])
      if (!this.#has(`${head.id}/kept`, `${deletion}/${key}`))
        kept.set(`${deletion}/${key}`, before.get(key) ?? [0, '']);
    // A new branch's head is first saved empty: the quota finds items through their head, and must count them even if a write below fails.
    // The real head is saved last, so that it never claims items that are missing.
    if (!known) this.#save({ ...branch, rank: head.rank, cursor: START, covered: [] });
    for (const [key, saved] of kept) this.#write(`${head.id}/kept`, key, saved);
    for (const [key, saved] of changed) this.#write(`${head.id}/items`, key, saved);
    for (const key of removed) this.#write(`${head.id}/items`, key, undefined);
    this.#save(head);
    return Buffer.concat([digest, Buffer.from(JSON.stringify(head.cursor))]);
  }

  /** The size of the site's records, including removed items whose tombstones have not been pruned yet. */
  #bytes(heads: Head[]): number {
    let bytes = heads.length * BYTES.branch;
    for (const doc of heads.flatMap(({ id }) => [`${id}/items`, `${id}/kept`]))
      for (const { value } of this.#doc(doc)?.leaves() ?? [])
        bytes += BYTES.leaf + ((value as Saved | undefined)?.[1].length ?? 0);
    return bytes;
  }

  #expire(heads: Head[], beforeMs: number): boolean {
    return heads.some((head) => {
      const old = [...this.#read(`${head.id}/kept`)]
        .filter(
          ([key, [ms, json]]) => ms < beforeMs && (key.startsWith('event/') || json.includes('"act":"alert.ack"')),
        )
        .sort(([, [a]], [, [b]]) => a - b)
        .slice(0, EXPIRED_AT_ONCE);
      const lastMs = old.at(-1)?.[1][0];
      if (lastMs === undefined) return false;
      for (const each of heads) this.#save({ ...each, covered: minus(each.covered, [[0, lastMs]]) });
      for (const [key] of old) this.#write(`${head.id}/kept`, key, undefined);
      return true;
    });
  }

  readonly #doc = (doc: string) => this.#shared.state.doc(COLLECTION, `${this.site}/${doc}`);
  readonly #has = (doc: string, key: string): boolean => this.#doc(doc)?.leaf(`=${key}`)?.value !== undefined;
  readonly #save = (head: Head): void => this.#write('heads', head.id, [0, JSON.stringify(head)]);

  #read(doc: string, prefix = ''): Map<string, Saved> {
    const leaves = [...(this.#doc(doc)?.leaves() ?? [])].filter(
      ({ leaf, value }) => leaf.startsWith(prefix) && value !== undefined,
    );
    return new Map(leaves.map(({ leaf, value }) => [leaf.slice(1), value as Saved]));
  }

  #write(doc: string, key: string, value: Saved | undefined): void {
    this.#shared.write({ collection: COLLECTION, key: `${this.site}/${doc}`, leaf: `=${key}` }, value as StateValue);
  }
}
