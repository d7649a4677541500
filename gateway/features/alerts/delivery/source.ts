import { type Scope, type ScopeFacts, seesSite, visibility } from '../../../../core/auth/index.ts';
import { contactsOf } from '../../../../core/protocol/alerts/alert-selection.ts';
import { type AlertNotification, locationKey, matchesPattern } from '../../../../core/protocol/index.ts';
import type { LabelMirror } from '../../../admin/index.ts';
import type { DeviceNames } from '../../../edits/index.ts';
import {
  accountOf,
  DeliveryError,
  type EventRecord,
  generalNotice,
  type Part,
  type People,
  type Source,
  type View,
} from '../../notifications/index.ts';
import { isAboutSites, type Notification, type SiteView, severityOf, subjectOf, withFacts } from '../core/index.ts';
import { placeOf } from '../state/directory.ts';
import { labelledName, moveFrom } from '../state/moves.ts';
import { refreshed, stillFiring } from '../views/current.ts';
import { Scoped } from '../views/scoped.ts';
import { activeAlerts, isActive } from '../views/views.ts';
import type { Reader } from './device-list.ts';
import { LISTED_MAX, type MessageOptions, messageFor } from './messages.ts';

/** A notification that has been queued for longer than this also reports the device's present value. */
const PROMPT_MS = 10_000;

export interface SourceOptions extends MessageOptions {
  people?: People & { facts(): Promise<ScopeFacts> };
  labels: Pick<LabelMirror, 'isLoaded' | 'locationOf'>;
  names: DeviceNames;
  sites?: SiteView['sites'];
}

/** Tells notifications what each recipient may know of an alert event. Permissions are checked at each delivery. */
export class AlertSource implements Source {
  readonly #options: SourceOptions;

  constructor(options: SourceOptions) {
    this.#options = options;
  }

  isFiring(sent: AlertNotification): boolean {
    const { mirror } = this.#options;
    const rule = mirror.rules.get(sent.rule);
    if (rule === undefined || stillFiring(sent, rule, mirror).length > 0) return rule !== undefined;
    // Falls back to matching by start time, since renaming a device changes its alert's key.
    const alerts = [...mirror.alertsOf(rule).values()];
    return alerts.some(({ phase, sinceMs }) => phase === 'firing' && Math.floor(sinceMs) === sent.sinceMs);
  }

  isUnanswered({ rule, count, devices, sinceMs, isEvent }: AlertNotification): boolean {
    if (isEvent) return true;
    return activeAlerts(this.#options.mirror, this.#options.clock.wallMs())
      .filter((each) => each.rule === rule && each.state === 'firing' && !each.ack && !each.isSilenced)
      .some((each) => count > devices.length || devices.includes(each.device) || each.sinceMs === sinceMs);
  }

  coverage(sent: Notification, devices: string[]): (scope: Scope) => string[] | undefined {
    const { site, directory, labels } = this.#options;
    if (isAboutSites(sent.when)) return (scope) => devices.filter((name) => seesSite(scope, name, site));
    const places = Map.groupBy(devices, (device) => placeOf(device, directory));
    const hasUnknown = this.#hasUnknown(sent, devices);
    return (scope) => {
      if (scope.locations.length > 0 && (!labels.isLoaded || hasUnknown)) return undefined;
      const matching = scope.devices.flatMap((pattern) => devices.filter((name) => matchesPattern(pattern, name)));
      return matching.concat(scope.locations.flatMap((location) => places.get(locationKey(location)) ?? []));
    };
  }

  async viewOf(staff?: { scope?: Scope | undefined }): Promise<View> {
    const { site, people, devices, sites, mirror, directory } = this.#options;
    const facts = staff?.scope && (await people?.facts());
    const scopedTo = (scope: Scope): Scoped => {
      const [isVisible, isThere] = [visibility(scope, facts), visibility({ ...scope, devices: [] }, facts)];
      const sees = (name: string, metric?: string) =>
        isVisible(name, metric) || isThere(labelledName(name, this.#options), metric);
      sees.site = (name: string) => seesSite(scope, name, site);
      return new Scoped(sees, devices.lastSeen(site), this.#options, sites);
    };
    const scoped = staff?.scope && scopedTo(staff.scope);
    const cache = new Map<string, ReturnType<Reader['alerts']>>();
    const reader: Reader = {
      isStaff: staff !== undefined,
      hasScope: !!scoped,
      sees: (rule, device) => scoped?.shows({ rule, device }) !== false,
      alerts: (name, phase = 'firing') =>
        cache.getOrInsertComputed(`${name} ${phase}`, () => {
          const rule = mirror.rules.get(name);
          const open = [...(rule ? mirror.alertsOf(rule) : [])].flatMap(([key, alert]) =>
            alert.phase === phase && isActive(alert) ? { ...subjectOf(key), rule: name, ack: alert.ack } : [],
          );
          const shown = open.filter((each) => scoped?.shows(each) !== false);
          return Map.groupBy(shown, ({ device }) => placeOf(device, directory));
        }),
    };
    return {
      partOf: (event) => {
        const whole = this.#whole(event);
        const part = staff?.scope && scoped ? this.#visible(whole, staff.scope, scoped, scopedTo) : whole;
        return part && this.#described(part, reader);
      },
      messageOf: (parts) => messageFor(parts, reader, this.#options),
    };
  }

  /** Whether an alarm has overtaken the news of its device, as just after a rename on another gateway. Its location is then unknown. */
  #hasUnknown({ state, facts, atMs }: Notification, devices: string[]): boolean {
    const { directory, clock } = this.#options;
    if (state !== 'firing' || facts.noun || facts.noData || Math.abs(clock.wallMs() - atMs) > PROMPT_MS) return false;
    return devices.some((device) => device !== 'site' && !directory.locationOf(device) && !directory.entryOf(device));
  }

  #whole(event: EventRecord): Part {
    const { mirror, directory, names, clock } = this.#options;
    const { notification: stored, unnamed = [], isReminder, queuedMs } = event;
    const [rule, nowMs] = [mirror.rules.get(stored.rule), clock.wallMs()];
    const isLate = isReminder || Math.abs(nowMs - queuedMs) > PROMPT_MS;
    const listed = [...stored.devices, ...unnamed];
    return {
      event,
      notification: rule && isLate && !stored.isEvent ? refreshed(stored, rule, mirror, directory) : stored,
      devices: isAboutSites(stored.when)
        ? listed
        : listed.map((name) => moveFrom(name, queuedMs, names, nowMs)?.to ?? name),
    };
  }

  /** The part of an event that a user with a scope may see, if any. Throws a DeliveryError. */
  #visible(whole: Part, scope: Scope, scoped: Scoped, scopedTo: (scope: Scope) => Scoped): Part | undefined {
    const { mirror, labels, people } = this.#options;
    const { event, notification: sent } = whole;
    const [{ state }, rule] = [sent, mirror.rules.get(sent.rule)];
    const notice = (kind: Parameters<typeof generalNotice>[1]): Part => ({
      event,
      notification: generalNotice(sent, kind),
      devices: [],
    });
    if (state === 'test') return scoped.devicesOf(sent.rule).length > 0 ? whole : undefined;
    if (sent.devices.length === 0) return notice(sent.silencedRule ? 'silenced' : state);
    // An event about more breaches than a rule can have alerts does not name all its devices.
    const isCut = sent.count > whole.devices.length;
    const firing = (rule && isCut && state === 'firing' ? stillFiring(sent, rule, mirror) : [])
      .map(subjectOf)
      .filter((each) => !each.isMissing === !sent.isMissing && scoped.shows({ ...each, rule: sent.rule }));
    const all = [...new Set([...whole.devices, ...firing.map(({ device }) => device)])];
    if (scope.locations.length > 0 && this.#hasUnknown(sent, all))
      throw new DeliveryError('a device is not known here yet');
    const devices = all.filter((device) => scoped.shows({ ...sent, device }, sent.when));
    if (sent.count === 1 && sent.device === devices[0]) return whole;
    if (devices.length > 0) {
      const part = { device: 'site', devices: devices.slice(0, LISTED_MAX), count: devices.length, value: undefined };
      return { event, devices, notification: withFacts({ ...sent, ...part }, { kind: 'visible part' }) };
    }
    if (isCut && scoped.devicesOf(sent.rule).length > 0)
      return notice(state === 'firing' || sent.isPast || sent.isUnwatched ? 'group' : 'groupOver');
    // `true` marks the error as a refusal: the dispatcher sets this notification aside and retries it while its alert fires, so that it does
    // not hold up the user's other notifications.
    if (scope.locations.length > 0 && !labels.isLoaded) throw new DeliveryError('locations are not loaded yet', true);
    if (state !== 'firing' || rule?.destinations.length !== 0) return undefined;
    const isTold = (name: string): boolean => {
      const other = mirror.contacts.get(name);
      if (!other?.isLimited) return other !== undefined;
      const user = accountOf(other, people);
      const theirs = user?.scope && scopedTo(user.scope);
      return user !== undefined && all.some((device) => theirs?.shows({ ...sent, device }, sent.when) !== false);
    };
    const scopes = [...mirror.contacts.values()].flatMap((each) => (accountOf(each, people)?.scope ? each.name : []));
    // The site's contact may have got a later event, if the device has moved since.
    const fallbacks = [...mirror.events.values()].flatMap(({ sequence, fallback, notification: other }) =>
      fallback &&
      sequence >= event.sequence &&
      other.rule === sent.rule &&
      other.devices.some((name) => all.includes(name))
        ? fallback
        : [],
    );
    if (
      contactsOf(rule)
        .concat(rule.notifiesScopes ? [...scopes, ...fallbacks] : [])
        .some(isTold)
    )
      return undefined;
    throw new DeliveryError("an alert is outside its user's scope, and the rule notifies nobody else of it", true);
  }

  /** Adds the severity and the link, and says how the part may be collected. */
  #described({ event, notification: sent, devices }: Part, reader: Reader): Part {
    const { mirror, directory, publicUrl } = this.#options;
    const [rule, base] = [mirror.rules.get(sent.rule), publicUrl()];
    // A notice about the whole site only uses a rule's destinations, so it gets neither that rule's severity nor a link to the rule.
    const isOwn = rule !== undefined && (sent.devices.length > 0 || sent.state === 'test');
    const notification = {
      ...sent,
      ...(isOwn && { severity: sent.severity ?? severityOf(rule) }),
      ...(base !== undefined && { url: `${base}/alerts${isOwn ? `/${rule.name}` : ''}` }),
    };
    if (devices.length === 0 || devices.length < sent.count || !isChange(event.notification))
      return { event, notification, devices };
    const { when, state, isEvent, isMissing, isUnwatched, reminder, escalatedTo, hasAckExpired } = sent;
    const closing = event.notification.facts.kind === 'closed' && [event.notification.facts.text, event.secret];
    return {
      event,
      notification,
      devices,
      kind: JSON.stringify([
        when,
        state,
        isEvent,
        isMissing,
        isUnwatched,
        !reminder,
        !escalatedTo,
        hasAckExpired,
        closing,
      ]),
      get isOutdated() {
        const open = reminder && !escalatedTo ? [...reader.alerts(sent.rule).values()].flat() : undefined;
        const own = new Set(devices);
        return open?.every(({ device, ack }) => ack || !own.has(device)) === true;
      },
      get locations() {
        return locationsOf(devices, reader.alerts(sent.rule), directory, isEvent);
      },
    };
  }
}

/** A part's `locations`. `firing` has the rule's alerts by `placeOf`. An event has no all-clear, so its group always collects. */
export function locationsOf(
  devices: string[],
  firing: ReadonlyMap<string, { device: string }[]>,
  directory: Parameters<typeof placeOf>[1],
  isEvent = false,
): NonNullable<Part['locations']> {
  const entries = [...Map.groupBy(devices, (device) => placeOf(device, directory))].map(([location, names]) => {
    const [open = [], inPart] = [firing.get(location), new Set(names)];
    const hasOthers = isEvent || open.some(({ device }) => !inPart.has(device));
    return [location, { isFiring: isEvent || open.length > 0, hasOthers }] as const;
  });
  return new Map(entries);
}

/** Whether a notification is about the present state of devices, rather than about the past, the site, a node or a whole rule. */
function isChange({ facts, isPast }: Notification): boolean {
  return !facts.noun && !isPast && !['notice', 'unmatched', 'overflow'].includes(facts.kind);
}
