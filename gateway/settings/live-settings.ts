import { isDeepStrictEqual } from 'node:util';
import type { Logger } from 'pino';
import { type Clock, waitAtMost } from '../../core/base/time/index.ts';
import { type SettingsView, type SiteSettings, savedSettingsSchema } from '../../core/operations/settings.ts';
import {
  type Coordinator,
  follow,
  type KeyValue,
  type Operation,
  type ReadOptions,
} from '../cluster/coordination/index.ts';
import { revisionOf } from '../collections/index.ts';
import {
  inForce,
  KEYS,
  overridesOf,
  PREFIX,
  recordOf,
  type SettingsConfig,
  type SettingsRecord,
  ZONE_KEYS,
} from './record.ts';

const COPY_WAIT_MS = 1_000;

export interface LiveSettingsOptions {
  config: SettingsConfig;
  /** Becomes the site's first zone, unless it has one. */
  defaultZone: string;
  /** A clock whose wallMs() is mesh time, the time that the site's nodes synchronize to. */
  clock: Clock;
  log?: Logger;
}

/**
 * A gateway's copy of the site's settings. Do not cache `current`, since each change replaces it. It may also lag behind the cluster, so
 * code that deletes data based on a setting must call `read` instead.
 */
export class LiveSettings {
  /** While it is `unloaded`, `current` has only the configuration and the defaults. */
  state: SettingsView['state'] = 'unloaded';
  current: SiteSettings;
  record: SettingsRecord;
  readonly #options: LiveSettingsOptions;
  readonly #listeners: ((before: SiteSettings) => void)[] = [];
  readonly #recordListeners: (() => void)[] = [];
  readonly #stopped = new AbortController();
  #group: Coordinator | undefined;

  constructor(options: LiveSettingsOptions) {
    this.#options = options;
    this.record = recordOf([], options.config);
    this.current = this.view().settings;
  }

  /**
   * Starts following the site's settings in the replicated KV store, and waits up to COPY_WAIT_MS for this gateway's locally saved copy to
   * be applied.
   */
  async open(group: Coordinator): Promise<void> {
    this.#group = group;
    const { config, clock } = this.#options;
    const { signal } = this.#stopped;
    const [key, own] = [KEYS.overrides(config.id), JSON.stringify(overridesOf(config))];
    void follow({ ...this.#options, group }, { prefix: PREFIX }, signal, {
      unloaded: 'wait',
      saved: ({ records }) => this.#apply([...records.values()], 'saved'),
      current: async ({ records, isReload }) => {
        this.#apply([...records.values()], 'current');
        if (!records.has(KEYS.firstZone)) await this.saveFirstZone();
        if (isReload && (records.get(key)?.value ?? '[]') !== own) await group.put(key, own, { signal });
        await this.#raiseRetention(group, records.get(KEYS.value('retentionDays')));
      },
    });
    // Repeats the read that `follow` has just begun. By the time this read ends, `follow` has applied the saved copy.
    await waitAtMost(
      clock,
      COPY_WAIT_MS,
      this.read({ consistency: 'serializable', signal }).catch(() => {}),
    );
  }

  stop(): void {
    this.#stopped.abort();
  }

  onChange(listener: (before: SiteSettings) => void): void {
    this.#listeners.push(listener);
  }

  /** Calls the listener when the settings record changes, including the parts that are not in `current`, such as prices. */
  onRecord(listener: () => void): void {
    this.#recordListeners.push(listener);
  }

  /** The time zone that applied when a message was received, so that decoding it again after a change gives the same point. */
  readonly timeZoneAt = (receivedMs: number): string => {
    const { defaultZone, clock } = this.#options;
    // A change that is dated in the future was made under a wrong clock, and is in force already.
    for (const { timeZone, untilMs } of this.record.formerZones)
      if (receivedMs < untilMs && untilMs <= clock.wallMs()) return timeZone ?? this.record.firstZone ?? defaultZone;
    return this.current.timeZone;
  };

  /** Reads the settings with every acknowledged change, and so rejects without a quorum. Call it after `open`. */
  async read(options?: ReadOptions): Promise<SettingsRecord> {
    const found = await this.#group?.range({ prefix: PREFIX }, options);
    return recordOf(found?.keyValues ?? [], this.#options.config);
  }

  /** Stores the site's first zone unless it has one, so that no machine's zone or configuration affects the site afterwards. */
  async saveFirstZone(): Promise<void> {
    const [key, { signal }] = [KEYS.firstZone, this.#stopped];
    // A zone that is known before it is stored is a fixed one.
    const { firstZone: fixed } = await this.read({ signal });
    const success: Operation[] = [
      { op: 'put', key, value: JSON.stringify(fixed ?? this.#options.defaultZone) },
      ...(fixed ? ZONE_KEYS : []).map((key) => ({ op: 'delete' as const, range: { key } })),
    ];
    const compare = [{ key, target: 'modRevision', op: '=', value: 0 } as const];
    await this.#group?.transaction({ compare, success, failure: [] }, { signal });
  }

  /** Describes the result of `read`, or else this gateway's copy. */
  view(read?: SettingsRecord): SettingsView {
    const record = read ?? this.record;
    const settings = inForce(record, this.#options.config, this.#options.defaultZone);
    const { saved, overrides } = record;
    return { state: read ? 'current' : this.state, settings, saved, overrides, revision: revisionOf(saved) };
  }

  /**
   * Raises the retention in the KV store to the one in this node's settings.yaml, if that is longer. Otherwise, removing the setting from
   * the file, or this node from the site, would put the shorter retention in force and delete readings.
   */
  async #raiseRetention(group: Coordinator, saved: KeyValue | undefined): Promise<void> {
    const { config, log } = this.#options;
    const days = overridesOf(config)[0]?.value;
    if (saved === undefined || !(Number(saved.value) < Number(days))) return;
    const { key, modRevision } = saved;
    const value = JSON.stringify(savedSettingsSchema.shape.retentionDays.safeParse(days).data ?? 'forever');
    const compare = [{ key, target: 'modRevision', op: '=', value: modRevision } as const];
    const { signal } = this.#stopped;
    await group.transaction({ compare, success: [{ op: 'put', key, value }], failure: [] }, { signal });
    log?.warn({ fromDays: saved.value, days }, 'raised the saved retention to that of settings.yaml');
  }

  #apply(keyValues: KeyValue[], state: SettingsView['state']): void {
    const before = this.current;
    [this.record, this.state] = [recordOf(keyValues, this.#options.config), state];
    this.current = this.view().settings;
    if (!isDeepStrictEqual(before, this.current)) for (const listener of this.#listeners) listener(before);
    for (const listener of this.#recordListeners) listener();
  }
}
