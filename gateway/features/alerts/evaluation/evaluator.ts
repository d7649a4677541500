import { createHash } from 'node:crypto';
import { codeOf } from '../../../../core/errors/index.ts';
import { ALERT_HISTORY_MAX } from '../../../../core/protocol/index.ts';
import type { ClockStep } from '../../../../core/time/index.ts';
import type { Operation } from '../../../cluster/coordination/index.ts';
import type { DeviceNames } from '../../../edits/index.ts';
import {
  type Alert,
  type Audience,
  breachesAfterEdit,
  endAll,
  isAboutDevices,
  joins,
  type Names,
  notificationOf,
  type Observation,
  parseCondition,
  type Rule,
  type SiteView,
  severityOf,
  siteLevels,
  step,
  subjectOf,
  type Transition,
  writtenWhen,
} from '../core/index.ts';
import type { Step } from '../core/machine.ts';
import { isStillFiring } from '../delivery/expiry.ts';
import { archivedOf } from '../past/archive.ts';
import type { Committer } from '../state/committer.ts';
import type { Mirror, RuleState } from '../state/mirror.ts';
import { movedAlerts, past } from '../state/moves.ts';
import {
  contactTarget,
  type EventRecord,
  eventKey,
  type Head,
  put,
  statePrefix,
  stateWrites,
  type Target,
  targetsOf,
} from '../state/records.ts';
import { inboxWrite } from './inbox-writer.ts';

/** Limit on undelivered events, which are kept even beyond the history's limit. Above it, the oldest is dropped. */
const QUEUE_MAX = 5_000;
/** Limit on events that await the archive. Above it, the oldest is dropped. */
const UNARCHIVED_MAX = 10_000;
/** When the queue is over its limit, up to this many old events are not dropped, because their alerts are still firing. */
const SPARED_MAX = 500;
/**
 * The most observation batches consumed (`inbox`) or old events deleted (`trimmed`) in one commit, to stay within the KV store's limit of
 * 128 operations. A commit that consumes batches also writes the counters, up to 16 keys of alert state, and up to 97 events: 36 firings,
 * 18 after a silence, 2 expired acknowledgements, 10 follow-ups, 4 flapping notices, 25 recoveries and 2 additions to a group.
 */
const PER_COMMIT = { inbox: 14, trimmed: 100 };
/** For this long after a rename, rules and locations may still have the old name, which must not end the device's alerts. */
const MOVE_MS = 30_000;
/**
 * How many device names an event stores beyond those that its notification lists. They decide which staff may see the event; if some do not
 * fit, staff get a general notice that names no device.
 */
const UNNAMED_MAX = 500;

export type NewEvent = Omit<EventRecord, 'sequence' | 'queuedMs'>;

/** An id that depends only on what happened, so that gateways that report it independently use the same one. */
export function eventId(ruleId: string, facts: unknown): string {
  return `${ruleId}-${createHash('sha256').update(JSON.stringify(facts)).digest('hex').slice(0, 16)}`;
}

export interface EvaluatorOptions {
  site: string;
  mirror: Mirror;
  committer: Committer;
  directory: Names;
  names: DeviceNames;
  sensorOf: NonNullable<Step['sensorOf']>;
  /** The number of stores to which alert history is written. */
  stores: number;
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
    const { mirror, committer } = this.#options;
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
      await committer
        .commit((head) => this.#step(name, head, site, isSettled), signal)
        .catch((error: unknown) => {
          // Defers the error, so that one rule's rejected write (too large, say) does not hold up the other rules.
          if (codeOf(error) !== 'COORDINATION_REJECTED') throw error;
          refusal = error;
        });
    }
    await committer.commit((head) => this.#trim(head), signal);
    if (refusal !== undefined) throw refusal;
  }

  #step(name: string, head: Head, site: SiteView | undefined, isSettled: boolean): Operation[] {
    const { mirror, names, isMine } = this.#options;
    const rule = mirror.rules.get(name);
    const state = mirror.states.get(name);
    if (state !== undefined && state.ruleId !== rule?.id) return this.#retire(name, state, head);
    const waiting = [...(mirror.inbox.get(name) ?? [])];
    const entries = waiting.slice(0, PER_COMMIT.inbox);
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
    const mine = derived.filter(({ device, level }) => isMine(rule, device) && !(level === 'gone' && isMoving(device)));
    const observations = [...ended, ...reported, ...mine];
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
    };
    const { alerts, transitions, untracked } = step(rule, new Map(parts.get(true)), input);
    for (const observation of untracked) if (!observation.noData) this.#options.onUntracked(rule, observation, nowMs);
    if (this.#staffAmong(targetsOf(rule, 0)).length > 0)
      transitions.push(...joins(before, { alerts, transitions, untracked }, nowMs));
    const events = transitions.flatMap((transition) => this.record(rule, transition, head));
    return [...consumed, ...stateWrites(rule, stored, new Map([...(parts.get(false) ?? []), ...alerts])), ...events];
  }

  /** Ends the alerts of a removed or changed rule. Only the history and MQTT are notified, not the rule's destinations. */
  #retire(name: string, { ruleId, when, alerts }: RuleState, head: Head): Operation[] {
    const { mirror, nowMs } = this.#options;
    const edited = mirror.rules.get(name);
    const open = [...alerts].flatMap(([device, { noData, ack, end }]) =>
      ack || end || !noData ? [] : { device, noData },
    );
    const breaches = edited ? breachesAfterEdit(edited, open, nowMs()) : [];
    const reason = `the rule was ${edited ? 'changed' : 'removed'}`;
    const rule = { name, id: ruleId, when: writtenWhen(when), condition: parseCondition(when), destinations: [] };
    return [
      { op: 'delete', range: { prefix: statePrefix(name) } },
      ...endAll(alerts, nowMs()).flatMap((transition) => this.record(rule, transition, head, reason)),
      ...(edited && breaches.length > 0 ? [inboxWrite(edited, 'edit', breaches)] : []),
    ];
  }

  /** The write that adds a transition to the history and the delivery queue. */
  record(
    rule: Pick<Rule, 'name' | 'id' | 'when' | 'condition' | 'destinations'> & Audience,
    transition: Transition,
    head: Head,
    reason?: string,
  ): Operation[] {
    const { isSilenced, isReminder, isJoin, followUp, atMs } = transition;
    const members = transition.members
      .map(
        ([device, { sinceMs, unmutedMs, noData, firedAtMs }]) =>
          `${device} ${(followUp && unmutedMs) ?? (noData && firedAtMs) ?? sinceMs}`,
      )
      .sort();
    const id = eventId(rule.id, { ...transition, atMs: isReminder && !followUp ? atMs : 0, members, reason });
    const { site, directory } = this.#options;
    const notification = notificationOf(rule, transition, { id, site, reason, names: directory });
    const escalatedMs = transition.members.reduce((most, [, alert]) => Math.max(most, alert.escalatedMs ?? 0), 0);
    let targets = isSilenced || transition.ack ? [] : targetsOf(rule, escalatedMs);
    const skipped = transition.members.reduce((bits, [, { noData }]) => bits & (noData?.skipped ?? 0), -1);
    if (!followUp && !transition.hasAckExpired) targets = targets.filter((_, at) => !(skipped & (1 << at)));
    if (followUp?.escalatedTo && !followUp.reminder) targets = ['mqtt', ...followUp.escalatedTo.map(contactTarget)];
    else if (followUp) {
      // Reminders must not pile up for a destination that is down.
      const waiting = [...this.#options.mirror.queue.values()].filter(
        ({ notification: { rule: name, state, device, metric } }) =>
          name === rule.name && state === 'firing' && device === notification.device && metric === notification.metric,
      );
      targets = targets.filter((target) => !waiting.some((event) => event.targets.includes(target)));
      if (targets.length === 0 && !followUp.escalatedTo) return [];
    }
    if (isJoin) targets = this.#staffAmong(targets);
    const devices = new Set(transition.members.map(([key]) => subjectOf(key).device));
    const unnamed = [...devices].filter((device) => !notification.devices.includes(device));
    const incident = isReminder || notification.isUnwatched ? undefined : transition.members[0]?.[1].noData?.incident;
    return this.enqueue(
      {
        notification,
        isSilenced,
        isReminder,
        targets,
        unnamed,
        ...(incident && { incident }),
        ...(isJoin && { isJoin }),
      },
      head,
    );
  }

  #staffAmong(targets: Target[]): Target[] {
    const { contacts } = this.#options.mirror;
    return targets.filter(
      (each) => each.startsWith('contact/') && contacts.get(each.slice('contact/'.length))?.staffSecret,
    );
  }

  /** The write that adds an event to the history and the delivery queue; none if the history has it already. */
  enqueue({ unnamed = [], ...event }: NewEvent, head: Head, stores = this.#options.stores): Operation[] {
    const { mirror, nowMs } = this.#options;
    if (mirror.eventWithId(event.notification.id) !== undefined) return [];
    const sequence = ++head.sequence;
    const copies = Array.from({ length: event.isReminder ? 0 : stores }, (_, at): Target => `store/${at}`);
    const record: EventRecord = { ...event, sequence, queuedMs: nowMs(), targets: [...event.targets, ...copies] };
    if (unnamed.length > 0 && this.#staffAmong(event.targets).length > 0)
      record.unnamed = unnamed.slice(0, UNNAMED_MAX);
    return [put(eventKey(sequence), record)];
  }

  #trim(head: Head): Operation[] {
    const { events, queue } = this.#options.mirror;
    const operations: Operation[] = [];
    let excess = queue.size - QUEUE_MAX;
    let spared = 0;
    let old = events.size - ALERT_HISTORY_MAX;
    const archived = this.#options.hasArchive ? archivedOf(this.#options.mirror).sequence : Number.POSITIVE_INFINITY;
    for (const [key, event] of events) {
      const { targets } = event;
      if (old-- <= 0 || operations.length === PER_COMMIT.trimmed) break;
      if (targets.length > 0) {
        if (excess <= 0 || (spared < SPARED_MAX && isStillFiring(event, this.#options.mirror) && ++spared)) continue;
        excess--;
      } else if (event.sequence >= archived) {
        // Keeps unarchived events up to a limit. The last archived event stays too, as proof that trimming has not reached later ones.
        if (events.size - operations.length <= UNARCHIVED_MAX) continue;
      }
      if (event.sequence > archived) head.unarchived = (head.unarchived ?? 0) + 1;
      head.dropped += targets.length;
      operations.push({ op: 'delete', range: { key } });
    }
    return operations;
  }
}
