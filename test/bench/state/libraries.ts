import * as automerge from '@automerge/automerge';
import { LoroDoc, LoroMap, type VersionVector } from 'loro-crdt';
import * as Y from 'yjs';
import { State } from '../../../gateway/cluster/crdt/core/index.ts';
import { decodeMessage, encodeMessage } from '../../../gateway/cluster/crdt/sync/index.ts';
import type { Update } from './workload.ts';

/** The benchmark's adapter for one library's replica. */
export interface Replica {
  apply(updates: Iterable<Update>): void;
  /** The replica's version, to pass to another replica's missing(). */
  version(): unknown;
  missing(version: unknown): Uint8Array;
  merge(bytes: Uint8Array): void;
  /** A copy with its own replica id. */
  fork(): Replica;
  /** Reads a field, to compare replicas. */
  read(device: string, field: string): unknown;
}

export const LIBRARIES = ['lattice', 'yjs', 'automerge', 'loro'] as const;
export type Library = (typeof LIBRARIES)[number];

export function newReplica(library: Library): Replica {
  switch (library) {
    case 'lattice':
      return new LatticeReplica('left');
    case 'yjs':
      return new YjsReplica();
    case 'automerge':
      return new AutomergeReplica(automerge.from<AutomergeDoc>({ devices: {} }));
    case 'loro':
      return new LoroReplica(new LoroDoc());
  }
}

class LatticeReplica implements Replica {
  readonly #state: State;

  constructor(name: string) {
    let stampMs = 0;
    this.#state = new State({
      replica: `north/${name}~1`,
      // Mimics a hybrid logical clock.
      stampMs: () => {
        stampMs = Math.max(stampMs + 1 / 1_024, Date.now());
        return stampMs;
      },
    });
  }

  apply(updates: Iterable<Update>): void {
    for (const { device, field, value } of updates) {
      this.#state.write({ collection: 'device', key: device, leaf: `=m.${field}` }, value);
    }
  }

  version(): unknown {
    return this.#state.vector();
  }

  missing(version: unknown): Uint8Array {
    return encodeMessage({ type: 'delta', delta: this.#state.since(version as Map<string, number>) });
  }

  merge(bytes: Uint8Array): void {
    const message = decodeMessage(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength));
    if (message.type === 'delta') this.#state.join(message.delta);
  }

  fork(): Replica {
    const fork = new LatticeReplica('right');
    fork.#state.join(this.#state.since(new Map()));
    return fork;
  }

  read(device: string, field: string): unknown {
    return this.#state.leaf({ collection: 'device', key: device, leaf: `=m.${field}` })?.value;
  }
}

class YjsReplica implements Replica {
  readonly #doc = new Y.Doc();

  apply(updates: Iterable<Update>): void {
    const devices = this.#doc.getMap<Y.Map<number>>('devices');
    for (const { device, field, value } of updates) {
      let map = devices.get(device);
      if (map === undefined) {
        map = new Y.Map<number>();
        devices.set(device, map);
      }
      map.set(field, value);
    }
  }

  version(): unknown {
    return Y.encodeStateVector(this.#doc);
  }

  missing(version: unknown): Uint8Array {
    return Y.encodeStateAsUpdateV2(this.#doc, version as Uint8Array);
  }

  merge(bytes: Uint8Array): void {
    Y.applyUpdateV2(this.#doc, bytes);
  }

  fork(): Replica {
    const fork = new YjsReplica();
    fork.merge(this.missing(fork.version()));
    return fork;
  }

  read(device: string, field: string): unknown {
    return this.#doc.getMap<Y.Map<number>>('devices').get(device)?.get(field);
  }
}

type AutomergeDoc = { devices: Record<string, Record<string, number>> };

class AutomergeReplica implements Replica {
  #doc: automerge.Doc<AutomergeDoc>;

  constructor(doc: automerge.Doc<AutomergeDoc>) {
    this.#doc = doc;
  }

  apply(updates: Iterable<Update>): void {
    // Batch 500 updates per change, as a gateway would. One change per update takes minutes.
    const group: Update[] = [];
    const change = (): void => {
      this.#doc = automerge.change(this.#doc, ({ devices }) => {
        for (const { device, field, value } of group) {
          devices[device] ??= {};
          (devices[device] as Record<string, number>)[field] = value;
        }
      });
      group.length = 0;
    };
    for (const update of updates) if (group.push(update) === 500) change();
    if (group.length > 0) change();
  }

  version(): unknown {
    return automerge.getHeads(this.#doc);
  }

  missing(version: unknown): Uint8Array {
    return automerge.saveSince(this.#doc, version as automerge.Heads);
  }

  merge(bytes: Uint8Array): void {
    this.#doc = automerge.loadIncremental(this.#doc, bytes);
  }

  fork(): Replica {
    return new AutomergeReplica(automerge.clone(this.#doc));
  }

  read(device: string, field: string): unknown {
    return this.#doc.devices[device]?.[field];
  }
}

class LoroReplica implements Replica {
  readonly #doc: LoroDoc;

  constructor(doc: LoroDoc) {
    this.#doc = doc;
  }

  apply(updates: Iterable<Update>): void {
    const devices = this.#doc.getMap('devices');
    const maps = new Map<string, LoroMap>();
    for (const { device, field, value } of updates) {
      let map = maps.get(device);
      if (map === undefined) {
        map = devices.getOrCreateContainer(device, new LoroMap());
        maps.set(device, map);
      }
      map.set(field, value);
    }
    this.#doc.commit();
  }

  version(): unknown {
    return this.#doc.version();
  }

  missing(version: unknown): Uint8Array {
    return this.#doc.export({ mode: 'update', from: version as VersionVector });
  }

  merge(bytes: Uint8Array): void {
    this.#doc.import(bytes);
  }

  fork(): Replica {
    return new LoroReplica(this.#doc.fork());
  }

  read(device: string, field: string): unknown {
    return (this.#doc.getMap('devices').get(device) as LoroMap | undefined)?.get(field);
  }
}
