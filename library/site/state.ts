import type { SharedStateClient } from '../../core/coordination/http/shared-state.ts';
import type { SharedValue, StateChange } from '../../core/operations/state.ts';
import { type ToolOptions, withOptions } from './kv.ts';
import type { Link } from './link.ts';

/** A change resolves once it is on a gateway's disk. A read returns what that gateway has merged so far. */
interface SharedObject<Value> {
  /** The whole value. An unused name is empty, or 0. */
  value(options?: ToolOptions): Promise<Value>;
  /** The value, and then the latest one after each change, until the signal aborts. It resumes after an outage. */
  watch(options?: Pick<ToolOptions, 'signal'>): AsyncGenerator<Value, void>;
  /** Deletes what the gateway has seen, and frees the name. What it has not seen yet may survive. */
  clear(options?: ToolOptions): Promise<void>;
}

export interface SharedCounter extends SharedObject<number> {
  /** Adds an integer, which may be negative, exactly once. Resolves with the new value. Default: 1. */
  add(amount?: number, options?: ToolOptions): Promise<number>;
}

/** A set of strings. An addition wins over a concurrent deletion. */
export interface SharedSet extends SharedObject<Set<string>> {
  has(element: string, options?: ToolOptions): Promise<boolean>;
  /** One element, or up to 1,000. */
  add(elements: string | readonly string[], options?: ToolOptions): Promise<void>;
  delete(elements: string | readonly string[], options?: ToolOptions): Promise<void>;
}

/** A map of JSON values. For each key, the latest write or deletion wins. */
export interface SharedMap<Value> extends SharedObject<Map<string, Value>> {
  get(key: string, options?: ToolOptions): Promise<Value | undefined>;
  set(key: string, value: Value, options?: ToolOptions): Promise<void>;
  delete(keys: string | readonly string[], options?: ToolOptions): Promise<void>;
}

/** Named CRDTs. They stay writable at every gateway in a partition, and merge afterwards. Each holds at most 1 MiB. */
export interface SharedState {
  counter(name: string): SharedCounter;
  set(name: string): SharedSet;
  map<Value = unknown>(name: string): SharedMap<Value>;
}

export function stateOf(link: Link, client: SharedStateClient): SharedState {
  const get = (name: string, key: string | undefined, options?: ToolOptions) =>
    withOptions(link, options, (each) => client.get({ name, key }, each));
  const change = async (name: string, made: StateChange, options?: ToolOptions): Promise<void> => {
    await withOptions(link, options, (each) => client.change(name, made, each));
  };
  const objectOf = <Value>(name: string, pick: (value: SharedValue) => Value): SharedObject<Value> => ({
    value: async (options) => pick(await get(name, undefined, options)),
    clear: (options) => change(name, { op: 'clear' }, options),
    async *watch({ signal } = {}) {
      for await (const value of client.watch(name, AbortSignal.any([link.signal, ...(signal ? [signal] : [])])))
        yield pick(value);
    },
  });
  return {
    counter: (name) => ({
      ...objectOf(name, ({ counter = 0 }) => counter),
      add: (amount = 1, options) => withOptions(link, options, (each) => client.add(name, amount, each)),
    }),
    set: (name) => ({
      ...objectOf(name, ({ set }) => new Set(set)),
      has: async (element, options) => (await get(name, element, options)).set?.includes(element) === true,
      add: (elements, options) => change(name, { op: 'set.add', elements: [elements].flat() }, options),
      delete: (elements, options) => change(name, { op: 'set.delete', elements: [elements].flat() }, options),
    }),
    map: <Value>(name: string): SharedMap<Value> => ({
      ...objectOf(name, ({ map = [] }) => new Map(map.map(({ key, value }) => [key, value as Value]))),
      get: async (key, options) =>
        (await get(name, key, options)).map?.find((each) => each.key === key)?.value as Value | undefined,
      set: (key, value, options) => change(name, { op: 'map.set', key, value }, options),
      delete: (keys, options) => change(name, { op: 'map.delete', keys: [keys].flat() }, options),
    }),
  };
}
