import { codeOf, messageOf } from '../../core/base/errors/index.ts';
import { serial } from '../../core/base/structures/index.ts';
import { follow } from '../cluster/coordination/index.ts';
import { type Finding, joinedStatus, type Running } from './feature.ts';
import type { Needs } from './services.ts';

type Hooks = Pick<Running, 'observe' | 'findings' | 'status' | 'stop'>;

interface Loaded {
  /** The feature's parts. They are stopped in reverse order, even after a failed start. */
  parts: Hooks[];
  /** The signal aborts before the parts are stopped. */
  start(signal: AbortSignal): Promise<void>;
}

export interface OnDemand<T> extends Running {
  readonly current: T | undefined;
  /** Reads the key now, and resolves when `current` reflects it. */
  refresh(): Promise<T | undefined>;
}

/** Runs a feature only while a KV key exists, and restarts it when the value changes. Until then, its code need not be loaded. */
export function onDemand<T extends Loaded>(
  { config, cluster, clock, log }: Needs<'cluster'>,
  key: string,
  load: (value: string) => Promise<T | undefined>,
): OnDemand<T> {
  const group = cluster.agreement.coordinator;
  const stopping = new AbortController();
  let running = new AbortController();
  let current: T | undefined;
  let applied: string | undefined;
  let failure: Finding[] = [];
  const enqueue = serial();

  async function unload(loaded: T | undefined): Promise<void> {
    [current, applied, failure] = [undefined, undefined, []];
    running.abort();
    for (const part of loaded?.parts.toReversed() ?? []) await part.stop?.();
  }
  async function replace(value: string | undefined): Promise<void> {
    if (value === applied && failure.length === 0) return;
    await unload(current);
    if (value === undefined || stopping.signal.aborted) return;
    running = new AbortController();
    let loaded: T | undefined;
    try {
      loaded = await load(value);
      await loaded?.start(AbortSignal.any([running.signal, stopping.signal]));
      [current, applied] = [loaded, value];
    } catch (error) {
      await unload(loaded);
      failure = [{ code: codeOf(error), reason: messageOf(error), subject: { part: config.id, feature: key } }];
      throw error;
    }
  }
  const apply = (value: string | undefined): Promise<void> => enqueue(() => replace(value));

  void follow({ group, clock, log }, { key }, stopping.signal, {
    unloaded: 'wait',
    saved: ({ records }) => void apply(records.get(key)?.value),
    current: ({ records }) => apply(records.get(key)?.value),
  });
  const parts = (): Hooks[] => current?.parts ?? [];
  return {
    get current() {
      return current;
    },
    refresh: async () => apply((await group.get(key))?.value).then(() => current),
    observe(batch, from, to) {
      if (current !== undefined) for (const part of current.parts) part.observe?.(batch, from, to);
    },
    findings: () => [...failure, ...parts().flatMap((part) => part.findings?.() ?? [])],
    status: () => joinedStatus(parts()),
    stop() {
      stopping.abort();
      return apply(undefined);
    },
  };
}
