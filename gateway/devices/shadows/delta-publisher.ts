import { type Clock, repeat, type Timer } from '../../../core/base/time/index.ts';
import { isSame, meshTopic, type ShadowDocument, type ShadowKind } from '../../../core/protocol/index.ts';
import type { SharedState } from '../../cluster/crdt/index.ts';
import { SHADOWS } from './records.ts';
import type { ShadowProfiles, Shadows } from './shadows.ts';
import { deltaMessage } from './view.ts';

const GATHER_MS = 50;
/** A profile's change can make a whole fleet due at once. */
const TOLD_PER_TURN_MAX = 500;
/** A delta that the device has not yet applied is republished at this interval, in case of a lost message or a shard move. */
const REMIND_MS = 60_000;

export interface DeltaPublisherOptions {
  site: string;
  shared: Pick<SharedState, 'state' | 'isWhole'>;
  shadows: Pick<Shadows, 'get' | 'records' | 'isLoaded'>;
  profiles?: ShadowProfiles | undefined;
  isOwner: (site: string, device: string) => boolean;
  isOffline: (site: string, device: string) => boolean;
  /** Publishes an MQTT message at QoS 1. */
  publish: (topic: string, payload: string) => Promise<void>;
  clock: Clock;
}

/**
 * Publishes the shadow deltas of this gateway's devices when they change or the device connects, and each document change for
 * subscribers.
 */
export class DeltaPublisher {
  readonly #options: DeltaPublisherOptions;
  /** Devices to check, and whether their shadows have changed. */
  readonly #due = new Map<string, boolean>();
  /** The last shadow delta published to each device, so that an unchanged delta is not republished on every check. */
  readonly #told = new Map<string, string>();
  /** The last document of each owned device, which the next change publishes as `previous`. */
  readonly #documents = new Map<string, Omit<ShadowDocument, 'timestamp'>>();
  readonly #timers: Timer[] = [];
  #gathering: Timer | undefined;
  #haveProfilesChanged = false;
  #stopListening: () => void = () => {};

  constructor(options: DeltaPublisherOptions) {
    this.#options = options;
  }

  start(): void {
    const { site, shared, clock } = this.#options;
    this.#stopListening = shared.state.onChange(({ collection, key }) => {
      if (collection === SHADOWS && key.startsWith(`${site}/`)) this.#lookAt(key, true);
    });
    this.#options.profiles?.onChange((device) => {
      if (device === undefined) this.#haveProfilesChanged = true;
      else this.#lookAt(`${site}/${device}`);
      this.#gather();
    });
    this.#timers.push(repeat(clock, REMIND_MS, () => this.#remind()));
    this.#gather();
  }

  stop(): void {
    this.#stopListening();
    this.#gathering?.cancel();
    for (const timer of this.#timers.splice(0)) timer.cancel();
  }

  /** Republishes the delta to a device that has just connected. */
  online(site: string, device: string): void {
    if (site !== this.#options.site) return;
    this.#told.delete(`${site}/${device}`);
    this.#lookAt(`${site}/${device}`);
  }

  #remind(): void {
    this.#told.clear();
    this.#lookAtAll(true);
  }

  /** A device that has never used its shadow may have no client for it, so it is not reminded of its profiles' settings. */
  #lookAtAll(isReminder = false): void {
    const { site, shadows, profiles } = this.#options;
    for (const key of shadows.records.keys(site)) this.#lookAt(key);
    for (const device of profiles?.settings().size ? profiles.devices() : [])
      if (!isReminder || !this.#documents.has(`${site}/${device}`)) this.#lookAt(`${site}/${device}`);
  }

  #lookAt(key: string, isChanged = false): void {
    if (isChanged || !this.#due.has(key)) this.#due.set(key, isChanged);
    this.#gather();
  }

  #gather(): void {
    if ((this.#due.size === 0 && !this.#haveProfilesChanged) || this.#timers.length === 0) return;
    this.#gathering ??= this.#options.clock.setTimer(GATHER_MS, () => {
      this.#gathering = undefined;
      this.#tell();
      this.#gather();
    });
  }

  #tell(): void {
    const { site, shared, shadows, profiles, isOwner } = this.#options;
    if (!shared.isWhole || !shadows.isLoaded) return;
    if (this.#haveProfilesChanged && profiles?.settings().size) this.#lookAtAll();
    this.#haveProfilesChanged = false;
    for (const [key, isChanged] of [...this.#due.entries().take(TOLD_PER_TURN_MAX)]) {
      this.#due.delete(key);
      const device = key.slice(site.length + 1);
      const shadow = isOwner(site, device) ? shadows.get(site, device) : undefined;
      if (shadow === undefined) {
        this.#told.delete(key);
        this.#documents.delete(key);
        continue;
      }
      const { timestamp, ...current } = shadow;
      const documents = { previous: this.#documents.get(key), current, timestamp };
      this.#documents.set(key, current);
      // Also sends an unchanged document if none is known to have been sent: after a restart, a shard move or a failed publish. The device
      // may have missed the deletion of a setting, which a delta message cannot express.
      const { previous } = documents;
      const isNews = previous
        ? !isSame(previous.state.desired, shadow.state.desired)
        : shadow.version > 0 || shadow.inherited;
      if (isChanged || isNews)
        this.#publish(device, 'shadow/update/documents', documents).catch(() => this.#documents.delete(key));
      this.#tellDevice(key, device, shadow);
    }
  }

  #tellDevice(key: string, device: string, shadow: ShadowDocument): void {
    const { site, isOffline } = this.#options;
    const delta = deltaMessage(shadow);
    if (delta === undefined || isOffline(site, device)) {
      this.#told.delete(key);
      return;
    }
    const told = JSON.stringify([shadow.version, shadow.state.delta]);
    if (this.#told.get(key) === told) return;
    this.#told.set(key, told);
    this.#publish(device, 'shadow/update/delta', delta).catch(() => this.#told.delete(key));
  }

  #publish(device: string, kind: ShadowKind, message: object): Promise<void> {
    return this.#options.publish(meshTopic(this.#options.site, device, kind), JSON.stringify(message));
  }
}
