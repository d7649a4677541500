import type { Sees } from '../../../../core/auth/index.ts';
import type { SiteContacts } from '../../../../core/operations/sites.ts';
import { isForAll, isIn, isTargeted, type SilenceTarget } from '../../../../core/protocol/alerts/alert-selection.ts';
import { type AlertRule, isSameText } from '../../../../core/protocol/index.ts';
import type { EventRecord } from '../../notifications/index.ts';
import {
  type Condition,
  isAboutSites,
  isSelected,
  parseCondition,
  type Rule,
  readsField,
  selects,
  withFacts,
} from '../core/index.ts';
import type { Directory } from '../state/directory.ts';
import type { Mirror } from '../state/mirror.ts';

/** `site` says whether the user may see one of a hub's connected sites. Without it, all connected sites are hidden. */
type SeesSites = Sees & { site?: (name: string) => boolean; location?: (name: string) => boolean };

/** The alerts as a user with a scope sees them: none about nodes, and none whose condition reads a hidden value. */
export class Scoped {
  readonly #sees: SeesSites;
  readonly #sites: (() => SiteContacts) | undefined;
  readonly #all: Iterable<readonly [name: string, unknown]>;
  #visible: string[] | undefined;
  readonly #site: { mirror: Mirror; directory: Directory };

  constructor(
    sees: SeesSites,
    devices: Iterable<readonly [name: string, unknown]>,
    site: { mirror: Mirror; directory: Directory },
    sites?: () => SiteContacts,
  ) {
    [this.#sees, this.#all, this.#site, this.#sites] = [sees, devices, site, sites];
  }

  get #devices(): string[] {
    this.#visible ??= Array.from(this.#all, ([name]) => name).filter((name) => this.#sees(name));
    return this.#visible;
  }

  /** The devices that a rule covers and the user may see. If there are none, the rule is hidden from the user. */
  devicesOf(name: string): string[] {
    const rule = this.#site.mirror.rules.get(name);
    if (rule && isAboutSites(rule.when))
      return [...(this.#sites?.()?.keys() ?? [])].filter(
        (site) => this.#sees.site?.(site) && selects(rule.selector, site),
      );
    const covers = ({ selector, condition }: Rule, device: string): boolean =>
      isSelected(selector, device, this.#site.directory) && this.reads(condition, device);
    return rule === undefined ? [] : this.#devices.filter((device) => covers(rule, device));
  }

  /** Whether a silence is of a whole location that the scope lists, and in which the rule reads no hidden value. */
  owns(name: string, target: SilenceTarget): boolean {
    const [rule, { location }] = [this.#site.mirror.rules.get(name), target];
    if (!rule || !location || target.where || target.device !== '*' || !this.#sees.location?.(location)) return false;
    const there = this.#devices.filter((device) => isIn(location, this.#site.directory.locationOf(device)));
    return there.every(
      (device) => !isSelected(rule.selector, device, this.#site.directory) || this.reads(rule.condition, device),
    );
  }

  shows(
    { rule, device, metric }: { rule: string; device: string; metric?: string | undefined },
    when?: string,
  ): boolean {
    const known = this.#site.mirror.rules.get(rule);
    if (isAboutSites(when ?? known?.when)) return this.#sees.site?.(device) === true;
    if (!this.#sees(device, metric) || (device === 'site' && !this.#devices.includes(device))) return false;
    if (known !== undefined && !this.reads(known.condition, device)) return false;
    return when === undefined || when === known?.when ? known !== undefined : this.reads(parseCondition(when), device);
  }

  /** Replaces the rule's patterns, which may name hidden devices, by the user's devices. */
  rule(view: AlertRule): AlertRule[] {
    const devices = this.devicesOf(view.name).sort();
    if (devices.length === 0) return [];
    const own = <T extends SilenceTarget>(silence: T): T[] =>
      isForAll(silence) || this.owns(view.name, silence)
        ? [silence]
        : devices
            .filter((name) => isTargeted(silence, name, this.#site.directory.factsOf(name)))
            .map((device) => ({ ...silence, device, location: undefined, where: undefined }));
    const silences = { silences: view.silences.flatMap(own), recurringSilences: view.recurringSilences?.flatMap(own) };
    const hidden = { exclude: [], locations: [], where: undefined, warnings: [], destinations: [] };
    return [{ ...view, ...silences, ...hidden, device: devices.join(), devices, revision: undefined }];
  }

  /** Limits an event to the devices that the user may see, and rewrites its summary. Returns no event if the user sees none. */
  event<Event extends Pick<EventRecord, 'notification'>>(event: Event): Event[] {
    const { notification: sent } = event;
    const devices = sent.devices.filter((device) => this.shows({ ...sent, device }, sent.when));
    if (devices.length === 0) return [];
    if (sent.count === 1 && sent.device === devices[0]) return [event];
    const part = { ...sent, device: 'site', devices, count: devices.length, value: undefined };
    return [{ ...event, notification: withFacts(part, { kind: 'visible part' }) }];
  }

  /**
   * Whether the user may see every value that the condition reads for the device `subject`. A condition that raises one alert per field
   * (`isPerField`) passes even if some fields are hidden, since `shows` checks each alert's field.
   */
  reads(condition: Condition, subject: string, nameOf = (name: string) => name): boolean {
    const { entryOf } = this.#site.directory;
    const hiddenOf = (device: string): string[] =>
      Object.keys(entryOf(device)?.metrics ?? {}).filter((field) => !this.#sees(device, field));
    if (condition.kind === 'anomaly')
      return hiddenOf(subject).every((field) => !isSameText(field, condition.metric ?? field));
    if (condition.kind !== 'threshold') return condition.kind === 'silent';
    return condition.inputs.every((input) => {
      const [{ metric, isQuantity }, device] = [input, input.device === undefined ? subject : nameOf(input.device)];
      if (!this.#sees(device, isQuantity ? undefined : metric)) return false;
      return (
        !isQuantity ||
        condition.isPerField ||
        !hiddenOf(device).some((field) => readsField(input, field, entryOf(device)))
      );
    });
  }
}
