import { LatticeError } from '../../../core/errors/index.ts';
import { DEVICE_SCOPE, type DeclarationStore, HISTORY_PREFIX } from '../../../core/inputs/index.ts';
import type { FeedMessages } from '../../../core/protocol/index.ts';
import type { Clock } from '../../../core/time/index.ts';
import type { Place, SharedState, StateValue } from '../../cluster/crdt/index.ts';
import { DEVICES, metricLeaf, NAMES_LEAF } from './places.ts';

const COLLECTION = 'input';
/**
 * Limit on declarations (units, discovery data) per device or hub. Each takes two CRDT fields: its current value and its earlier
 * versions.
 */
const DECLARATIONS_PER_SCOPE_MAX = 8_192;
const HISTORY_LEAF = `=${HISTORY_PREFIX}`;
/** How long ingestion waits for declarations to reach the disk and the peers, so that a failing disk or hung peer blocks no readings. */
const TIMEOUT_MS = { disk: 10_000, peers: 5_000 };

function placeOf(scope: string, name: string): Place {
  const isOfDevice = scope.startsWith(DEVICE_SCOPE);
  const key = isOfDevice ? scope.slice(DEVICE_SCOPE.length) : scope;
  return { collection: isOfDevice ? DEVICES : COLLECTION, key, leaf: `=${name}` };
}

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

  /** `clock.wallMs` must return mesh time, the site's synchronized time. */
  constructor(clock: Pick<Clock, 'wallMs'>) {
    this.#clock = clock;
  }

  /** Before this call, every access throws STATE_BEHIND. */
  open(shared: SharedState): void {
    this.#opened = shared;
    shared.state.onChange(({ collection, leaf }) => {
      if (collection === COLLECTION || leaf === NAMES_LEAF) this.revision++;
    });
  }

  /** Calls `listener` for each scope that has this declaration, now and whenever it changes on any gateway. */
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

  set(scope: string, name: string, value: unknown): void {
    const place = placeOf(scope, name);
    const isNew = !name.startsWith(HISTORY_PREFIX) && value !== undefined && this.get(scope, name) === undefined;
    if (isNew && place.collection === COLLECTION) this.#makeRoom(scope);
    this.#shared.write(place, value as StateValue | undefined);
    this.#isUnsaved = true;
  }

  /** Returns a promise if decoding must wait for declarations, names or metric settings that a reconnected peer may have. */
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
   * Once a device or hub has too many declarations, deletes the earlier versions kept for deleted ones. Throws STATE_FULL if it
   * is still at the limit.
   */
  #makeRoom(key: string): void {
    const doc = this.#shared.state.doc(COLLECTION, key);
    if (doc === undefined || doc.size < 2 * DECLARATIONS_PER_SCOPE_MAX) return;
    let count = 0;
    for (const { leaf, value } of [...doc.leaves()]) {
      if (value === undefined) continue;
      if (!leaf.startsWith(HISTORY_LEAF)) count++;
      else if (this.get(key, leaf.slice(HISTORY_LEAF.length)) === undefined)
        this.#shared.write({ collection: COLLECTION, key, leaf }, undefined);
    }
    if (count < DECLARATIONS_PER_SCOPE_MAX) return;
    throw new LatticeError('STATE_FULL', `A device or hub may declare ${DECLARATIONS_PER_SCOPE_MAX} units or births.`);
  }
}
