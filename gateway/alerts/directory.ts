import type { DeviceLabel } from '../../core/protocol/index.ts';
import type { Clock } from '../../core/time/index.ts';
import { LABELS_PREFIX, labelIn } from '../admin/index.ts';
import { type Coordinator, type Followed, follow } from '../cluster/coordination/index.ts';
import type { DeviceEntry } from '../devices/registry/index.ts';

export interface DirectoryOptions {
  group: Pick<Coordinator, 'range' | 'watch'>;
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

  /** Idempotent. Resolves after the first attempt to read the current labels, even if that failed. */
  load(): Promise<void> {
    this.#loading ??= new Promise((resolve) => void this.#run(resolve));
    return this.#loading;
  }

  async #run(onAttempt: () => void): Promise<void> {
    const apply = ({ records, changed }: Followed): void => {
      for (const key of changed) {
        const stored = records.get(key);
        this.#set(key.slice(LABELS_PREFIX.length), stored && labelIn(stored.value));
      }
    };
    await follow(this.#options, { prefix: LABELS_PREFIX }, this.#options.signal, {
      unloaded: onAttempt,
      // With the saved labels, rules for a location also work after a start without a quorum.
      saved: (keys) => (keys.isReload ? apply(keys) : onAttempt()),
      current: (keys) => {
        apply(keys);
        this.isLoaded = true;
        onAttempt();
      },
    });
    onAttempt();
  }

  #set(device: string, label: DeviceLabel | undefined): void {
    const isMoved = label?.location !== this.locationOf(device);
    if (label === undefined) this.#labels.delete(device);
    else this.#labels.set(device, label);
    if (isMoved) this.#options.onMoved(device);
  }
}
