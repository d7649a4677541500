import type { DeviceLabel } from '../../core/protocol/index.ts';
import { type Clock, delay } from '../../core/time/index.ts';
import { LABELS_PREFIX, labelIn, readLabels } from '../admin/index.ts';
import type { Coordinator } from '../cluster/coordination/index.ts';
import type { DeviceEntry } from '../devices/registry/index.ts';

const RETRY_MS = 500;

export interface DirectoryOptions {
  group: Pick<Coordinator, 'get' | 'range' | 'watch'>;
  clock: Clock;
  entryOf: (device: string) => DeviceEntry | undefined;
  /** Called for each device whose location has changed. */
  onMoved: (device: string) => void;
  signal: AbortSignal;
}

/** Devices' labels, locations and live state. The labels are mirrored from the KV store once `load` has been called. */
export class Directory {
  isLoaded = false;
  readonly entryOf: DirectoryOptions['entryOf'];
  readonly #options: DirectoryOptions;
  readonly #labels = new Map<string, DeviceLabel>();
  #loading: Promise<void> | undefined;

  constructor(options: DirectoryOptions) {
    this.#options = options;
    this.entryOf = options.entryOf;
  }

  labelOf(device: string): DeviceLabel | undefined {
    return this.#labels.get(device);
  }

  locationOf(device: string): string | undefined {
    return this.#labels.get(device)?.location;
  }

  /** Idempotent. Resolves after the first attempt to read the labels, even if that failed. */
  load(): Promise<void> {
    this.#loading ??= new Promise((resolve) => void this.#run(resolve));
    return this.#loading;
  }

  async #run(onAttempt: () => void): Promise<void> {
    const { group, clock, signal } = this.#options;
    // Starts with this gateway's own copy, so that rules for a location also work after a start without a quorum.
    const stale = await group.range({ prefix: LABELS_PREFIX }, { consistency: 'serializable', signal }).catch(() => {});
    for (const { key, value } of stale?.keyValues ?? []) this.#set(key.slice(LABELS_PREFIX.length), labelIn(value));
    while (!signal.aborted) {
      try {
        const { revision } = await group.range({ key: LABELS_PREFIX }, { signal });
        const labels = new Map((await readLabels(group)).labels);
        for (const device of [...this.#labels.keys(), ...labels.keys()]) this.#set(device, labels.get(device));
        this.isLoaded = true;
        onAttempt();
        for await (const { events } of group.watch({ prefix: LABELS_PREFIX }, { fromRevision: revision + 1, signal })) {
          for (const event of events) {
            const { key, value } = event.type === 'put' ? event.keyValue : { key: event.key, value: undefined };
            this.#set(key.slice(LABELS_PREFIX.length), value === undefined ? undefined : labelIn(value));
          }
        }
      } catch {
        // There is no quorum, or the watch was compacted. The labels stay as they are until the retry.
      }
      onAttempt();
      await delay(clock, RETRY_MS, signal);
    }
    onAttempt();
  }

  #set(device: string, label: DeviceLabel | undefined): void {
    const isMoved = label?.location !== this.locationOf(device);
    if (label === undefined) this.#labels.delete(device);
    else this.#labels.set(device, label);
    if (isMoved) this.#options.onMoved(device);
  }
}
