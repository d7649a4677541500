import { LatticeError } from '../../../core/base/errors/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import { DEVICE_SCOPE, type DeclarationStore, HISTORY_PREFIX } from '../../../core/inputs/index.ts';
import { countWork, type FeedMessages } from '../../../core/protocol/index.ts';
import type { Place, SharedState, StateValue } from '../../cluster/crdt/index.ts';
import { DEVICES, metricLeaf, NAMES_LEAF } from './places.ts';

const COLLECTION = 'input';
/**
 * Limit on declarations (units, discovery data) per device or hub. Each takes two CRDT fields: its current value and its earlier
 * versions.
 */
const PER_SCOPE_MAX = 8_192;
const HISTORY_LEAF = `=${HISTORY_PREFIX}`;
/**
 * Limits per account on the devices or hubs (`scopes`) that store declarations, and on the declarations' total size. They are a quarter of
 * the default `state.docsMax` and of the largest CRDT sync message, respectively.
 */
const SHARE = { scopes: 62_500, bytes: 64 * 1_024 * 1_024 };
const ENTRY_OVERHEAD_BYTES = 100;
const UNCOUNTED_MAX = 10_000;
/** How long ingestion waits for declarations to reach the disk and the peers, so that a failing disk or hung peer blocks no readings. */
const TIMEOUT_MS = { disk: 10_000, peers: 5_000 };

function placeOf(scope: string, name: string): Place {
  const isOfDevice = scope.startsWith(DEVICE_SCOPE);
  const key = isOfDevice ? scope.slice(DEVICE_SCOPE.length) : scope;
  return { collection: isOfDevice ? DEVICES : COLLECTION, key, leaf: `=${name}` };
}

const bytesOf = (leaf: string, value: unknown): number =>
  value === undefined ? 0 : ENTRY_OVERHEAD_BYTES + leaf.length + JSON.stringify(value).length;

/** Keeps what devices declare (units, discovery data) in the CRDT state, so that it survives restarts and shard moves. */
export class SharedStore implements DeclarationStore {
  revision = 0;
  readonly #clock: Pick<Clock, 'wallMs'>;
  #opened: SharedState | undefined;
  #isUnsaved = false;
  /**
   * Ascending buffer positions that broker cursors must not pass until other gateways have the device declarations (units,
   * discovery data) made after them.
   */
  readonly #holds: number[] = [];
  /**
   * For each scope (a device or hub): its declarations' size and count, and the deleted ones whose earlier versions may still be stored.
   */
  readonly #scopes = new Map<string, { bytes: number; count: number; deleted?: Set<string> }>();
  readonly #accounts = new Map<string, typeof SHARE>();
  readonly #devices = new Map<string, Set<string>>();
  /**
   * The scopes (devices or hubs) whose entries in the three maps above need a recount, because their data was loaded or changed by a peer.
   */
  readonly #uncounted = new Set<string>();

  /** `clock.wallMs` must return mesh time, the site's synchronized time. */
  constructor(clock: Pick<Clock, 'wallMs'>) {
    this.#clock = clock;
  }

  /** Before this call, every access throws STATE_BEHIND. */
  open(shared: SharedState): void {
    this.#opened = shared;
    shared.state.onChange(({ collection, key, leaf }) => {
      if (collection === COLLECTION || leaf === NAMES_LEAF) this.revision++;
      if (collection === COLLECTION && this.#uncounted.add(key).size > UNCOUNTED_MAX) this.#recount();
    });
    for (const { key } of shared.state.docs(COLLECTION)) this.#uncounted.add(key);
  }

  /** Calls `listener` for each scope (a device or hub) that has a value stored under `name`, now and whenever any gateway changes it. */
  follow(name: string, listener: (scope: string) => void): void {
    const { state } = this.#shared;
    const followed = placeOf('', name).leaf;
    state.onChange(({ collection, key, leaf }) => {
      if (collection === COLLECTION && leaf === followed) listener(key);
    });
    for (const doc of state.docs(COLLECTION)) if (doc.leaf(followed) !== undefined) listener(doc.key);
  }

  get #shared(): SharedState {
    if (this.#opened !== undefined) return this.#opened;
    throw new LatticeError('STATE_BEHIND', 'The declarations are not loaded yet.');
  }

  /** Broker cursors may advance only to this buffer position: later messages may have made declarations that a standby lacks. */
  get replicatedPosition(): number {
    return this.#holds[0] ?? Number.POSITIVE_INFINITY;
  }

  nowMs(): number {
    return this.#clock.wallMs();
  }

  changedMs(device: string, name: string): number | undefined {
    const entry = this.#shared.state.doc(DEVICES, device)?.leaf(metricLeaf(name));
    return entry?.value === undefined ? undefined : entry.stampMs;
  }

  get(scope: string, name: string): unknown {
    return this.#shared.state.leaf(placeOf(scope, name))?.value;
  }

  devicesOf(scope: string): ReadonlySet<string> {
    this.#recount();
    return this.#devices.get(scope) ?? new Set();
  }

  set(scope: string, name: string, value: unknown): void {
    const [place, before] = [placeOf(scope, name), this.get(scope, name)];
    if (value === undefined && before === undefined) return;
    const bytes = bytesOf(place.leaf, value);
    countWork(bytes / 4);
    this.#recount();
    const isCounted = place.collection === COLLECTION;
    const growth = bytes - bytesOf(place.leaf, before);
    const isHistory = name.startsWith(HISTORY_PREFIX);
    const added = isHistory ? 0 : Number(before === undefined) - Number(value === undefined);
    // A declaration's history is `[currentSinceMs, ...earlierVersions]`. With one element it is exempt from the size limit, since it only
    // dates the current value, which has just passed that limit.
    if (isCounted && growth > 0 && !(isHistory && Array.isArray(value) && value.length === 1))
      this.#admit(scope, growth, added);
    this.#shared.write(place, value as StateValue | undefined);
    this.#isUnsaved = true;
    this.#uncounted.delete(scope);
    if (isCounted) this.#count(scope, growth, added, added < 0 ? name : undefined);
  }

  /**
   * Returns a promise to await before decoding `messages` if this gateway is still catching up with a peer. The peer may have newer units,
   * discovery data, names or metric settings, which decoding depends on.
   */
  ready(messages: FeedMessages): Promise<void> | undefined {
    return messages.length > 0 && this.#opened?.isCatchingUp ? this.#opened.caughtUp() : undefined;
  }

  /**
   * Call after decoding a batch that will be appended at `bufferEnd`. Resolves when the batch's declarations are on disk, and
   * holds back `replicatedPosition` until the reachable gateways have them too. Never rejects.
   */
  save(bufferEnd: number): Promise<void> | undefined {
    if (!this.#isUnsaved) return undefined;
    this.#isUnsaved = false;
    const position = bufferEnd - 1;
    this.#holds.push(position);
    void this.#shared
      .replicated(TIMEOUT_MS.peers)
      .catch(() => {})
      .then(() => this.#holds.splice(this.#holds.indexOf(position), 1));
    return this.#shared.flushed(TIMEOUT_MS.disk).catch(() => {});
  }

  /**
   * Throws STATE_FULL unless the scope (a device or hub) may store `growth` more bytes and `added` more declarations, such as units. Near a
   * limit, it first frees space by dropping the earlier versions of the scope's deleted declarations.
   */
  #admit(scope: string, growth: number, added: number): void {
    const [used, account] = [this.#scopes.get(scope), this.#accountOf(scope)];
    const count = (used?.count ?? 0) + added;
    if (used?.deleted && (count + used.deleted.size > PER_SCOPE_MAX || account.bytes + growth > SHARE.bytes)) {
      for (const name of used.deleted)
        if (this.get(scope, name) === undefined) this.set(scope, HISTORY_PREFIX + name, undefined);
      used.deleted.clear();
    }
    if (added > 0 && count > PER_SCOPE_MAX)
      throw new LatticeError('STATE_FULL', `A device or hub may declare ${PER_SCOPE_MAX} units or births.`);
    if (account.bytes + growth > SHARE.bytes || (used === undefined && account.scopes >= SHARE.scopes))
      throw new LatticeError('STATE_FULL', `An account may declare ${SHARE.bytes} bytes, ${SHARE.scopes} devices.`);
  }

  /** Returns the usage counters of the account named in `scope`, which has the form `{decoder}/{account}/{key}`. */
  #accountOf(scope: string): typeof SHARE {
    return this.#accounts.getOrInsertComputed(scope.split('/', 2)[1] ?? '', () => ({ scopes: 0, bytes: 0 }));
  }

  #count(scope: string, bytes: number, count: number, deleted?: string): void {
    const [used, account] = [this.#scopes.get(scope) ?? { bytes: 0, count: 0 }, this.#accountOf(scope)];
    const change = Math.sign(used.bytes + bytes) - Math.sign(used.bytes);
    account.scopes += change;
    account.bytes += bytes;
    used.bytes += bytes;
    used.count += count;
    if (deleted !== undefined) used.deleted = (used.deleted ?? new Set<string>()).add(deleted);
    if (change === 0) return;
    if (change > 0) this.#scopes.set(scope, used);
    else this.#scopes.delete(scope);
    const [hub = '', device] = scope.split(/\0(.*)/s);
    if (device !== undefined)
      this.#devices.getOrInsertComputed(hub, () => new Set<string>())[change > 0 ? 'add' : 'delete'](device);
  }

  #recount(): void {
    for (const scope of this.#uncounted) {
      this.#uncounted.delete(scope);
      this.#count(scope, -(this.#scopes.get(scope)?.bytes ?? 0), 0);
      for (const { leaf, value } of this.#shared.state.doc(COLLECTION, scope)?.leaves() ?? []) {
        const name = leaf.startsWith(HISTORY_LEAF) ? leaf.slice(HISTORY_LEAF.length) : undefined;
        const deleted = name && this.get(scope, name) === undefined ? name : undefined;
        if (value !== undefined) this.#count(scope, bytesOf(leaf, value), Number(name === undefined), deleted);
      }
    }
  }
}
