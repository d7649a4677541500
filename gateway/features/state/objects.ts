import { hash } from 'node:crypto';
import { LatticeError } from '../../../core/base/errors/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import type { SharedValue, StateChange } from '../../../core/operations/state.ts';
import { SizeLimit } from '../../api/index.ts';
import { AwMap, type DocRef, type Entry, isThere, type SharedState } from '../../cluster/crdt/index.ts';
import { RetriedCounter } from './counter.ts';

/** Each name is one document. Its key starts with the site, since linked sites exchange all their CRDT state. */
export const COLLECTION = 'user-state';

const MIB = 1024 * 1024;
const VALUE_BYTES_MAX = 64 * 1024;
/** What an entry costs besides its name and value. */
const ENTRY_BYTES = 64;
/** What a name costs. It keeps users' documents well below `state.docsMax`, which devices need too. */
const NAME_BYTES = 512;

const TYPES = { '#': 'counter', '+': 'set', '=': 'map' } as const;
type Type = (typeof TYPES)[keyof typeof TYPES];

const bytesOf = (name: string, value?: unknown): number =>
  ENTRY_BYTES + Buffer.byteLength(name) + (typeof value === 'string' ? Buffer.byteLength(value) : 0);
const sum = (all: Iterable<number>): number => Iterator.from(all).reduce((total, each) => total + each, 0);

/** Users' maps, sets and counters in one gateway's replica. A map's values are stored as JSON text. */
export class SharedObjects {
  readonly #shared: SharedState;
  readonly #site: string;
  readonly #clock: Clock;
  readonly #limits = { name: new SizeLimit(MIB), prefix: new SizeLimit(8 * MIB), site: new SizeLimit(32 * MIB) };

  constructor(shared: SharedState, site: string, clock: Clock) {
    this.#shared = shared;
    this.#site = site;
    this.#clock = clock;
  }

  keyOf(name: string): string {
    return `${this.#site}/${name}`;
  }

  /** `key` selects one key of a map, or one element of a set. */
  read(name: string, key?: string): SharedValue {
    const doc = this.#doc(name);
    const [map, set] = [new AwMap(doc).map('map'), new AwMap(doc).set('set')];
    const entryOf = (each: string) => {
      const json = map.register(each).value;
      return json === undefined ? [] : { key: each, value: JSON.parse(json as string) };
    };
    const elements = key === undefined ? set.values() : [key].filter((each) => set.has(each));
    const entries = (key === undefined ? map.keys() : [key]).flatMap(entryOf);
    const content = {
      ...(key === undefined && this.#has(name, 'counter') && { counter: new RetriedCounter(doc).value }),
      ...(elements.length > 0 && { set: elements }),
      ...(entries.length > 0 && { map: entries }),
    };
    return { name, ...content, version: hash('sha256', JSON.stringify(content), 'base64url').slice(0, 22) };
  }

  list(isWanted: (name: string) => boolean): { name: string; type: Type; count: number; bytes: number }[] {
    const names = this.#names('').filter(isWanted).sort();
    return names.flatMap((name) =>
      this.#types(name).map((type) => {
        const entries = this.#entries(name).filter((each) => isThere(each) && typeOf(each) === type);
        const count = type === 'counter' ? new RetriedCounter(this.#doc(name)).value : entries.toArray().length;
        return { name, type, count, bytes: this.#bytes(name, true) };
      }),
    );
  }

  /** `prefix` is the caller's, and has a limit of its own. Returns a counter's new value. Throws STATE_VALUE_INVALID, QUOTA_EXCEEDED or STATE_FULL. */
  change(name: string, change: StateChange, prefix: string | undefined): number | undefined {
    const doc = this.#doc(name);
    if (change.op === 'clear') return void doc.clear();
    const type = change.op.split('.')[0] as Type;
    const isNew = !this.#has(name, type);
    const [other] = isNew ? this.#types(name) : [];
    if (other !== undefined)
      throw new LatticeError('STATE_VALUE_INVALID', `${name} is a ${other}, not a ${type}.`, {
        remedy: 'Choose another name, or delete this one first.',
      });
    const [map, set] = [new AwMap(doc).map('map'), new AwMap(doc).set('set')];
    const reserve = (bytes: number): void => this.#reserve(name, prefix, bytes + (isNew ? NAME_BYTES : 0));
    switch (change.op) {
      case 'map.set': {
        const [json, register] = [JSON.stringify(change.value), map.register(change.key)];
        if (json === undefined || Buffer.byteLength(json) > VALUE_BYTES_MAX)
          throw new LatticeError('STATE_VALUE_INVALID', `The value of ${change.key} must be JSON of at most 64 KiB.`);
        reserve(bytesOf(change.key, json) - (register.value === undefined ? 0 : bytesOf(change.key, register.value)));
        return void register.set(json);
      }
      case 'map.delete':
        for (const key of change.keys) map.register(key).clear();
        return undefined;
      case 'set.add':
        reserve(sum(new Set(change.elements).values().map((each) => (set.has(each) ? 0 : bytesOf(each)))));
        // An element that is there is written too, so that this addition wins over a concurrent deletion.
        for (const element of change.elements) set.add(element);
        return undefined;
      case 'set.delete':
        for (const element of change.elements) set.delete(element);
        return undefined;
      case 'counter.add': {
        const [counter, { peers, reachable, isUpToDate }] = [new RetriedCounter(doc), this.#shared.progress];
        const nowMs = Math.round(this.#clock.wallMs());
        counter.trim(nowMs, isUpToDate && reachable === peers);
        reserve(counter.grows(change) ? 2 * ENTRY_BYTES : 0);
        counter.add(change, nowMs);
        return counter.value;
      }
    }
  }

  /** A write that adds nothing always passes, so that a full object can be changed and emptied. Throws QUOTA_EXCEEDED. */
  #reserve(name: string, prefix: string | undefined, bytes: number): void {
    if (bytes <= 0) return;
    const check = (limit: SizeLimit, what: string, measure: () => number): void => {
      if (limit.fitsEstimate(what, bytes) || limit.fits(what, measure() + bytes)) return;
      throw new LatticeError('QUOTA_EXCEEDED', `${what} would exceed ${limit.bytesMax / MIB} MiB.`, {
        remedy: 'Delete what is no longer needed; `lattice state list` shows the sizes.',
      });
    };
    const under = (start: string) => () => sum(this.#names(start).map((each) => this.#bytes(each, true)));
    check(this.#limits.name, name, () => this.#bytes(name, false));
    if (prefix !== undefined) check(this.#limits.prefix, `The shared state under ${prefix}`, under(prefix));
    check(this.#limits.site, "The site's shared state", under(''));
  }

  /** A deleted entry takes memory until every gateway has seen its deletion. */
  #bytes(name: string, withDeleted: boolean): number {
    const entries = this.#entries(name).filter((each) => withDeleted || isThere(each));
    return NAME_BYTES + sum(entries.map(({ leaf, value }) => bytesOf(leaf, value)));
  }

  #has(name: string, type: Type): boolean {
    return this.#entries(name).some((each) => typeOf(each) === type && isThere(each));
  }

  #types(name: string): Type[] {
    return Object.values(TYPES).filter((type) => this.#has(name, type));
  }

  #names(prefix: string): string[] {
    const keys = Iterator.from(this.#shared.state.docs(COLLECTION)).map(({ key }) => key);
    return [...keys.filter((key) => key.startsWith(this.keyOf(prefix))).map((key) => key.slice(this.#site.length + 1))];
  }

  #entries(name: string): IteratorObject<Entry> {
    return Iterator.from(this.#shared.state.doc(COLLECTION, this.keyOf(name))?.leaves() ?? []);
  }

  #doc(name: string): DocRef {
    return this.#shared.doc(COLLECTION, this.keyOf(name));
  }
}

const typeOf = ({ leaf }: Entry): Type => TYPES[leaf[0] as keyof typeof TYPES];
