import { LatticeError } from '../../core/base/errors/index.ts';
import { waitAtMost } from '../../core/base/time/index.ts';
import type { Attributes, DeviceFacts, DeviceLabel } from '../../core/protocol/index.ts';
import { type FollowDeps, type Followed, type FollowHandlers, follow } from '../cluster/coordination/index.ts';
import { recordIn } from '../collections/index.ts';
import { HEAD_KEY, LABELS, LABELS_PREFIX, LABELS_ROOT, labelIn } from './device-labels.ts';

const CHANGES_MAX = 200;
const CATCH_UP_MS = 3_000;
/** A list of devices waits no longer than this for a KV store that may lack a quorum. */
const QUORUM_WAIT_MS = 1_000;

type Placement = Pick<DeviceFacts, 'location' | 'attributes'>;

/** The devices' labels, locations, attributes and silence limits, mirrored from the KV store once `load` has been called. */
export class LabelMirror {
  isLoaded = false;
  /** Whether the labels are current, or at least restored from the saved copy. */
  isKnown = false;
  readonly #deps: FollowDeps;
  readonly #labels = new Map<string, DeviceLabel>();
  readonly #limitsMs = new Map<string, number>();
  readonly #attributes = new Map<string, Attributes>();
  readonly #listeners: ((device: string, before: Placement) => void)[] = [];
  readonly #stopped = new AbortController();
  #loading: Promise<void> | undefined;
  #current: Followed | undefined;
  #applied = Promise.withResolvers<void>();
  /** Every change after the revision `from`, up to `to`. */
  #recent = { from: 0, to: -1, changes: [] as [revision: number, device: string][] };

  constructor(deps: FollowDeps) {
    this.#deps = deps;
  }

  readonly labelOf = (device: string): DeviceLabel | undefined => this.#labels.get(device);
  readonly locationOf = (device: string): string | undefined => this.#labels.get(device)?.location;
  readonly attributesOf = (device: string): Attributes | undefined => this.#attributes.get(device);
  /** The silence limit that the owner has set. */
  readonly silentAfterMsOf = (device: string): number | undefined => this.#limitsMs.get(device);

  /** The devices that have a label, a location or attributes, whether or not they have reported. */
  devices(): Iterable<string> {
    return this.#labels.keys();
  }

  locations(): [device: string, location: string][] {
    return [...this.#labels].flatMap(([device, { location }]) => (location ? [[device, location]] : []));
  }

  /** The devices whose records changed between two revisions, and perhaps later. Undefined if this gateway cannot tell. */
  changedBetween(since: number, until: number): string[] | undefined {
    const { from, to, changes } = this.#recent;
    if (since < from || since > until || until > to) return undefined;
    return changes.flatMap(([revision, device]) => (revision > since ? device : []));
  }

  /** The KV revision of the labels. Undefined until the current ones have been read. */
  get revision(): number | undefined {
    return this.#current?.revision;
  }

  /** The devices that have a record which was written after the revision. Reads all records. */
  writtenAfter(revision: number): string[] {
    const written = [...(this.#current?.records ?? [])].filter(([, { modRevision }]) => modRevision > revision);
    return written.flatMap(([key]) => (key.startsWith(LABELS_PREFIX) ? key.slice(LABELS_PREFIX.length) : []));
  }

  /** Calls the listener for each device whose location changes. */
  onMoved(listener: (device: string, from?: string) => void): void {
    this.#listeners.push((device, { location }) => location !== this.locationOf(device) && listener(device, location));
  }

  onChange(listener: (device: string, before: Placement) => void): void {
    this.#listeners.push(listener);
  }

  stop(): void {
    this.#stopped.abort();
  }

  /** Idempotent. Resolves after the first attempt to read the current labels, even if that failed. */
  load(): Promise<void> {
    this.#loading ??= new Promise((resolve) => void this.#run(resolve));
    return this.#loading;
  }

  /**
   * Loads the labels, and waits for every change that was acknowledged before the call. Without a quorum, the last known labels stay.
   * Throws SETTINGS_NOT_LOADED if the mirror is known to be behind, or has no labels at all.
   */
  async catchUp(): Promise<void> {
    const deps = this.#deps;
    const [, head] = await Promise.all([
      this.load(),
      deps.group.range({ key: HEAD_KEY }, { timeoutMs: QUORUM_WAIT_MS }).catch(() => undefined),
    ]);
    const isBehind = (): boolean => this.#recent.to < (head?.keyValues[0]?.modRevision ?? -1);
    const untilMs = deps.clock.monotonicMs() + CATCH_UP_MS;
    while (isBehind() && deps.clock.monotonicMs() < untilMs)
      await waitAtMost(deps.clock, untilMs - deps.clock.monotonicMs(), this.#applied.promise);
    if (!this.isKnown || isBehind())
      throw new LatticeError(
        'SETTINGS_NOT_LOADED',
        "The gateway is waiting for the devices' locations and attributes.",
      );
  }

  async #run(onAttempt: () => void): Promise<void> {
    const deps = this.#deps;
    const apply = ({ records, changed }: Followed): void => {
      this.isKnown = true;
      for (const key of changed) {
        const [device, stored] = [key.slice(LABELS_PREFIX.length), records.get(key)];
        const { silentAfterMs: limitMs, attributes } = recordIn(LABELS, stored?.value) ?? {};
        const before = { location: this.locationOf(device), attributes: this.attributesOf(device) };
        if (attributes) this.#attributes.set(device, attributes);
        else this.#attributes.delete(device);
        if (limitMs) this.#limitsMs.set(device, limitMs);
        else this.#limitsMs.delete(device);
        this.#set(device, stored && labelIn(stored.value), before);
      }
    };
    // The head key is followed too, since a change that alters no label still advances it.
    const own = (keys: Followed): Followed => ({
      ...keys,
      changed: keys.changed.filter((key) => key.startsWith(LABELS_PREFIX)),
    });
    const handlers: FollowHandlers = {
      unloaded: onAttempt,
      // Applies this gateway's saved copy of the labels, so that rules by location work even if the KV store has no quorum at startup.
      saved: (keys) => (keys.isReload ? apply(own(keys)) : onAttempt()),
      current: (keys) => {
        apply(own(keys));
        this.#remember(own(keys));
        this.#current = keys;
        this.#applied.resolve();
        this.#applied = Promise.withResolvers();
        this.isLoaded = true;
        onAttempt();
      },
    };
    await follow(deps, { prefix: LABELS_ROOT }, this.#stopped.signal, handlers, { prefix: LABELS_PREFIX });
    onAttempt();
  }

  #remember({ changed, revision, isReload }: Followed): void {
    if (isReload || this.#recent.changes.length + changed.length > CHANGES_MAX)
      this.#recent = { from: isReload ? revision : this.#recent.to, to: revision, changes: [] };
    if (changed.length > CHANGES_MAX) this.#recent.from = revision;
    else if (!isReload)
      for (const key of changed) this.#recent.changes.push([revision, key.slice(LABELS_PREFIX.length)]);
    this.#recent.to = revision;
  }

  #set(device: string, label: DeviceLabel | undefined, before: Placement): void {
    if (label === undefined) this.#labels.delete(device);
    else this.#labels.set(device, label);
    for (const listener of this.#listeners) listener(device, before);
  }
}
