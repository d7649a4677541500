import { codeOf } from '../../../../core/base/errors/index.ts';
import type { ClockStep } from '../../../../core/base/time/index.ts';
import { ALERT_HISTORY_MAX } from '../../../../core/protocol/alerts/alert-rules.ts';
import { type Audience, hasNoRecipient } from '../../../../core/protocol/alerts/alert-selection.ts';
import type { Operation } from '../../../cluster/coordination/index.ts';
import type { DeviceNames } from '../../../edits/index.ts';
import {
  type Committer,
  contactTarget,
  eventId,
  fitting,
  type Head,
  MQTT_ONLY,
  NAMES_BYTES_MAX,
  type NewEvent,
  type Notifications,
  put,
  targetsOf,
} from '../../notifications/index.ts';
import {
  type Alert,
  alertsAfterEdit,
  breachesAfterEdit,
  type EditSources,
  endAll,
  isAboutDevices,
  keyOf,
  notificationOf,
  type Observation,
  occurred,
  parseCondition,
  type Rule,
  type RuleRecord,
  restate,
  type SiteView,
  severityOf,
  siteLevels,
  step,
  subjectOf,
  type Transition,
} from '../core/index.ts';
import type { Step } from '../core/machine.ts';
import { siteEvents } from '../core/site-alerts.ts';
import { archivedOf } from '../past/archive.ts';
import { type Directory, placeOf } from '../state/directory.ts';
import type { Mirror, RuleState } from '../state/mirror.ts';
import { MOVE_MS, movedAlerts, movedObservations, moveFrom, past } from '../state/moves.ts';
import { type InboxEntry, stateWrites } from '../state/records.ts';

/**
 * The most observation batches consumed in one commit, to stay within the KV store's limit of 128 operations. The commit also writes the
 * counters, up to 16 keys of alert state, and up to 97 events: 36 firings, 18 after a silence, 2 expired acknowledgements, 10 follow-ups,
 * 4 flapping notices and 25 recoveries, and 2 more if long names split a batch.
 */
const INBOX_MAX = 14;
/** The most occurrences in one commit. Each takes a write, and may take another for its inbox entry. */
const OCCURRENCES_MAX = 60;
/** A recipient that a rule gains or loses gets separate messages for at most this many alerts. */
const SINGLES_MAX = 3;

const hasOccurrence = ([, { observations }]: [string, InboxEntry]): boolean =>
  observations.some(({ occurrence }) => occurrence);

type Readdress = (event: NewEvent, escalatedMs: number) => NewEvent;

export interface EvaluatorOptions extends Pick<EditSources, 'breachesOf'> {
  site: string;
  mirror: Mirror;
  committer: Committer;
  directory: Directory;
  names: DeviceNames;
  sensorOf: NonNullable<Step['sensorOf']>;
  notifications: Pick<Notifications, 'outbox' | 'contacts' | 'isPerson'>;
  hasArchive?: boolean;
  nowMs: () => number;
  onUntracked: (rule: Rule, observation: Observation, nowMs: number) => void;
  /** Whether this gateway runs an alert's timers. Without a quorum, another reachable gateway may do that. */
  isMine: (rule: Rule, device: string) => boolean;
}

/**
 * Runs on the leader, or on a gateway that is on its own: advances each rule's alerts, and commits the new state together with the
 * resulting notifications.
 */
export class Evaluator {
  clockStep: ClockStep | undefined;
  readonly #options: EvaluatorOptions;

  constructor(options: EvaluatorOptions) {
    this.#options = options;
  }

  /**
   * Evaluates the alert rules once; without `site` (gateway reports and devices' last-seen times), only the rules with new
   * observations. Rejects if a commit fails.
   */
  async round(site: SiteView | undefined, isSettled: boolean, signal: AbortSignal): Promise<void> {
    const { mirror, committer, notifications, hasArchive } = this.#options;
    // Evaluates the most severe rules first, since only the first rule that finds a device's data missing notifies about it.
    const rank = (rule: Rule): number => ['critical', 'warning', 'info'].indexOf(severityOf(rule));
    const scanned = site?.noData ? [...mirror.rules.values()].sort((a, b) => rank(a) - rank(b)) : [];
    const names = new Set([...scanned.map(({ name }) => name), ...mirror.inbox.keys()]);
    if (site !== undefined) {
      for (const name of mirror.states.keys()) names.add(name);
      for (const { name, condition } of mirror.rules.values())
        if (condition.kind !== 'threshold' && condition.kind !== 'anomaly') names.add(name);
    }
    let refusal: unknown;
    for (const name of names) {
      if (mirror.inbox.get(name)?.entries().some(hasOccurrence))
        await committer.commit((head) => this.#notifyOccurrences(name, head), signal);
      if (site !== undefined && mirror.rules.get(name)?.condition.kind === 'site alert')
        await committer.commit((head) => this.#passOnEvents(name, site, head), signal);
      await committer
        .commit((head) => this.#step(name, head, site, isSettled), signal)
        .catch((error: unknown) => {
          // Defers the error, so that one rule's rejected write (too large, say) does not hold up the other rules.
          if (codeOf(error) !== 'COORDINATION_REJECTED') throw error;
          refusal = error;
        });
    }
    const archived = (): number => (hasArchive ? archivedOf(mirror).sequence : Number.POSITIVE_INFINITY);
    await committer.commit((head) => notifications.outbox.trim(head, archived()), signal);
    if (refusal !== undefined) throw refusal;
  }

  /** Moves a rule's oldest occurrences from its inbox to the outbox, which drops those that it already has. */
  #notifyOccurrences(name: string, head: Head): Operation[] {
    const { mirror } = this.#options;
    const [rule, writes, taken] = [mirror.rules.get(name), [] as Operation[], new Set<string>()];
    let room = OCCURRENCES_MAX;
    for (const [key, { ruleId, observations }] of [...(mirror.inbox.get(name) ?? [])].filter(hasOccurrence)) {
      if (room <= 0) break;
      const left = observations.filter((each) => {
        if (each.occurrence === undefined || room-- <= 0) return true;
        const isNew = taken.size < taken.add(`${each.device} ${each.occurrence}`).size;
        if (isNew && rule && (rule.id === ruleId || rule.isEdit))
          writes.push(...this.record(rule, occurred(rule, each), head));
        return false;
      });
      writes.push(left.length > 0 ? put(key, { ruleId, observations: left }) : { op: 'delete', range: { key } });
    }
    return writes;
  }

  /** At a hub, notifies the sites' events that the history lacks. One that is older than a full history may have been trimmed from it. */
  #passOnEvents(name: string, site: SiteView, head: Head): Operation[] {
    const { mirror, nowMs, isMine } = this.#options;
    const rule = mirror.rules.get(name);
    const listed = rule ? siteEvents(rule, site) : [];
    if (rule === undefined || listed.length === 0) return [];
    const history = [...mirror.events.values()];
    const trimmedMs = history.at(-ALERT_HISTORY_MAX)?.queuedMs ?? 0;
    const sent = new Set(history.flatMap(({ notification: each }) => (each.rule === name ? keyOf(each) : [])));
    return listed
      .filter(({ device, atMs }) => atMs > trimmedMs && sent.size < sent.add(device).size && isMine(rule, device))
      .sort((a, b) => a.atMs - b.atMs)
      .slice(0, OCCURRENCES_MAX)
      .flatMap((each) => this.record(rule, occurred(rule, { ...each, atMs: Math.min(each.atMs, nowMs()) }), head));
  }

  #step(name: string, head: Head, site: SiteView | undefined, isSettled: boolean): Operation[] {
    const { mirror, names, directory, isMine } = this.#options;
    const rule = mirror.rules.get(name);
    const state = mirror.states.get(name);
    if (state !== undefined && state.ruleId !== rule?.id) return this.#retire(name, state, head);
    const waiting = [...(mirror.inbox.get(name) ?? [])];
    const entries = waiting.slice(0, INBOX_MAX);
    if (entries.some(hasOccurrence)) entries.length = entries.findIndex(hasOccurrence);
    const consumed = entries.map(([key]): Operation => ({ op: 'delete', range: { key } }));
    if (rule === undefined) return consumed;
    const nowMs = this.#options.nowMs();
    const stored = mirror.alertsOf(rule);
    const [before, ended] = isAboutDevices(rule.condition) ? movedAlerts(stored, names, nowMs) : [stored, []];
    const reported = entries.flatMap(([, { ruleId, observations }]) =>
      ruleId === rule.id ? observations : breachesAfterEdit(rule, observations, nowMs),
    );
    const derived = site === undefined ? [] : siteLevels(rule, before, site, nowMs, isSettled);
    const isMoving = (key: string): boolean =>
      past(names.moveOnto(subjectOf(key).device, nowMs - MOVE_MS), nowMs) !== undefined;
    const isFormerName = (key: string): boolean =>
      isAboutDevices(rule.condition) && moveFrom(subjectOf(key).device, nowMs, names, nowMs)?.kind === 'rename';
    // The list of devices follows a rename with a delay. Until then the new name seems gone, and the former one silent.
    const isStale = ({ device, level }: Observation): boolean =>
      level === 'gone' ? isMoving(device) : level === 'breach' && isFormerName(device);
    const mine = derived.filter((each) => isMine(rule, each.device) && !isStale(each));
    const moved = isAboutDevices(rule.condition) ? movedObservations(reported, names, nowMs) : reported;
    const observations = [...ended, ...moved, ...mine];
    const observed = new Set(observations.map(({ device }) => device));
    const parts = Map.groupBy(before, ([device]) => observed.has(device) || isMine(rule, device));
    // Device rules wait for delayed readings before firing. Rules about nodes do not, since a dead node is the usual cause of the delay.
    const isCurrent = isAboutDevices(rule.condition)
      ? isSettled && entries.length === waiting.length
      : site?.isWarm === true;
    const othersOf = (incident: number): [string, Alert][] => mirror.alertsIn(incident, name);
    const input = {
      nowMs,
      observations,
      isSettled: isCurrent,
      clockStep: this.clockStep,
      sensorOf: this.#options.sensorOf,
      othersOf,
      locationOf: (key: string) => placeOf(subjectOf(key).device, directory),
    };
    const { alerts, transitions, untracked } = step(rule, new Map(parts.get(true)), input);
    for (const observation of untracked) if (!observation.noData) this.#options.onUntracked(rule, observation, nowMs);
    const events = transitions.flatMap((transition) => this.record(rule, transition, head));
    return [...consumed, ...stateWrites(rule, stored, new Map([...(parts.get(false) ?? []), ...alerts])), ...events];
  }

  /** Continues the alerts that still hold under an edited rule, and ends the others. A removed rule's recipients were notified by `handOver`. */
  #retire(name: string, { ruleId, when, alerts }: RuleState, head: Head): Operation[] {
    const { mirror, nowMs } = this.#options;
    const [present, old] = [mirror.rules.get(name), { name, id: ruleId, when, condition: parseCondition(when) }];
    const edited = present?.isEdit ? present : undefined;
    const { kept = new Map(), ended = alerts } = edited ? alertsAfterEdit(old, edited, alerts, this.#options) : {};
    const [rule, reason] = [{ ...(edited ?? MQTT_ONLY), ...old }, `the rule was ${edited ? 'changed' : 'removed'}`];
    return [
      ...stateWrites(edited ?? old, alerts, kept),
      ...endAll(ended, nowMs()).flatMap((transition) => this.record(rule, transition, head, reason)),
    ];
  }

  /** The writes that end a rule's alarms for the recipients that it loses by becoming `next` or being removed, and send them to those that it gains. */
  handOver(rule: Rule, next: RuleRecord | undefined, head: Head): Operation[] {
    const { mirror, notifications, nowMs } = this.#options;
    const { contacts } = notifications;
    const onlyOf =
      (one: RuleRecord, other: RuleRecord | undefined) =>
      (event: NewEvent, escalatedMs: number): NewEvent => {
        const routed = (version?: RuleRecord): NewEvent =>
          contacts.routed({ ...event, fallback: undefined, targets: targetsOf(version ?? MQTT_ONLY, escalatedMs) });
        const shared = routed(other).targets.map((target) => contacts.addressOf(target, other?.secret));
        const own = one === rule ? event : routed(one);
        const targets = own.targets.filter((target) => !shared.includes(contacts.addressOf(target, one.secret)));
        return { ...own, targets, secret: one.secret, isReminder: true, isTransient: true };
      };
    const [alerts, farewellMs] = [mirror.states.get(rule.name)?.alerts ?? new Map(), nowMs()];
    const reason = next ? 'the rule no longer notifies you' : 'the rule was removed';
    const farewells = endAll(alerts, farewellMs, SINGLES_MAX).flatMap((transition) =>
      this.record(rule, { ...transition, farewellMs }, head, reason, onlyOf(rule, next)),
    );
    return next ? [...farewells, ...this.#restate(rule, [...alerts], head, onlyOf(next, rule))] : farewells;
  }

  /** The writes that send a rule's alarms to the site's new contact, if they are left to it and it has not had them. */
  introduce(name: string, contact: string, head: Head): Operation[] {
    const { mirror } = this.#options;
    const rule = mirror.rules.get(name);
    if (rule === undefined || !(rule.notifiesScopes || hasNoRecipient(rule))) return [];
    const sent = [...mirror.events.values()].flatMap(({ fallback, notification: each }) =>
      fallback === contact && each.rule === name && each.state === 'firing' && !each.isEvent ? each : [],
    );
    const isNews = ([key, { firedAtMs = 0 }]: [string, Alert]): boolean =>
      !sent.some(({ atMs, devices }) => atMs >= Math.floor(firedAtMs) && devices.includes(subjectOf(key).device));
    return this.#restate(rule, [...mirror.alertsOf(rule)].filter(isNews), head, (event) =>
      event.fallback === contact
        ? { ...event, targets: [contactTarget(contact)] }
        : { ...event, targets: [], isTransient: true },
    );
  }

  #restate(rule: Rule, alerts: [string, Alert][], head: Head, readdress: Readdress): Operation[] {
    return restate(rule, alerts, this.#options.nowMs(), SINGLES_MAX).flatMap((transition) =>
      this.record(rule, transition, head, undefined, readdress),
    );
  }

  /** The write that adds a transition to the history and the delivery queue. */
  record(
    rule: Pick<Rule, 'name' | 'id' | 'when' | 'condition' | 'destinations'> & Audience,
    transition: Transition,
    head: Head,
    reason?: string,
    readdress: Readdress = (event) => event,
  ): Operation[] {
    const { isSilenced, isReminder, followUp, atMs, only } = transition;
    const keys = transition.members.map(([key]) => key);
    const { length } = fitting(keys, NAMES_BYTES_MAX);
    // Several events report a batch whose names do not fit in one.
    if (length < keys.length)
      return [transition.members.slice(0, length), transition.members.slice(length)].flatMap((members) =>
        this.record(rule, { ...transition, members }, head, reason, readdress),
      );
    const members = transition.members
      .map(
        ([device, { sinceMs, unmutedMs, noData, firedAtMs }]) =>
          `${device} ${(followUp && unmutedMs) ?? (noData && firedAtMs) ?? sinceMs}`,
      )
      .sort();
    const id = eventId(rule.id, {
      ...transition,
      only: only === 'people' || undefined,
      atMs: isReminder && !followUp ? atMs : 0,
      members,
      reason,
    });
    const { site, mirror, directory, notifications } = this.#options;
    const notification = notificationOf(rule, transition, { id, site, reason, names: directory });
    const escalatedMs = transition.members.reduce((most, [, alert]) => Math.max(most, alert.escalatedMs ?? 0), 0);
    let targets = isSilenced || transition.ack ? [] : targetsOf(rule, escalatedMs);
    const skipped = transition.members.reduce((bits, [, { noData }]) => bits & (noData?.skipped ?? 0), -1);
    if (!followUp && !transition.hasAckExpired) targets = targets.filter((_, at) => !(skipped & (1 << at)));
    const isEscalation = followUp?.escalatedTo && !followUp.reminder;
    if (isEscalation) targets = ['mqtt', ...(followUp.escalatedTo ?? []).map(contactTarget)];
    const devices = new Set(keys.map((key) => subjectOf(key).device));
    const unnamed = [...devices].filter((device) => !notification.devices.includes(device));
    const incident = isReminder || notification.isUnwatched ? undefined : transition.members[0]?.[1].noData?.incident;
    const event = notifications.contacts.routed({
      notification,
      isSilenced,
      isReminder,
      targets,
      unnamed,
      ...(incident && { incident }),
      ...(only === 'people' && { isReminder: true, isTransient: true }),
    });
    // Reminders must not pile up for a destination that is down.
    const waiting = [...(followUp && !isEscalation ? mirror.queue.values() : [])].filter(
      ({
        notification: {
          rule: name,
          state,
          device,
          metric,
          devices: [first],
        },
      }) =>
        name === rule.name &&
        state === 'firing' &&
        device === notification.device &&
        metric === notification.metric &&
        first === notification.devices[0],
    );
    event.targets = event.targets
      .filter((target) => !waiting.some((each) => each.targets.includes(target)))
      .filter((target) => !only || notifications.isPerson(target, rule.name) === (only === 'people'));
    return followUp && event.targets.length === 0 && !followUp.escalatedTo
      ? []
      : notifications.outbox.enqueue(readdress(event, escalatedMs), head);
  }
}
