import { isDeepStrictEqual } from 'node:util';
import type { Clock } from '../../../../core/base/time/index.ts';
import type { DeviceNames } from '../../../edits/index.ts';
import { type EventRecord, eventKey } from '../../notifications/index.ts';
import {
  type Alert,
  type Alerts,
  isClosed,
  keyOf,
  type Rule,
  subjectOf,
  type Transition,
  transition,
} from '../core/index.ts';
import type { Mirror } from '../state/mirror.ts';
import { presentName } from '../state/moves.ts';

/** `local` and `shared` both began as `base`: the first changed on this gateway alone, the second in the KV store. */
export interface Versions {
  gateway: string;
  names: DeviceNames;
  clock: Clock;
  base: Mirror;
  local: Mirror;
  shared: Mirror;
}

/** One rule's alerts in `base`, `local` and `shared`, by the devices' present names. */
export type States = Record<'before' | 'ours' | 'theirs', Alerts>;

/** Fewer corrections of one kind get an event each. */
const BATCH_MIN = 10;

interface Due {
  member: Transition['members'][number];
  isFiring: boolean;
  atMs: number;
  /** False if only a count was wrong, which programs do not get. */
  isDisputed: boolean;
}

/** Whether people were last told that an alert is firing. */
const isAlarm = (alert: Alert | undefined): boolean => alert?.phase === 'firing' && !alert.isMuted && !isClosed(alert);

/**
 * The messages from the two sides of a partition arrive in an unknown order. So if both sides have reported on an alert, and any of these
 * reports contradicts the merged state, that state is sent again.
 */
export class Corrections {
  readonly #versions: Versions;
  /** Of the events that were queued before the partition, those that the other side has sent. */
  readonly #sentElsewhere: EventRecord[];
  /** The KV store's last event before this attempt. The other side may have sent any up to it, even one that this gateway merged earlier. */
  readonly #lastSequence: number;

  /** Call before the merge. */
  constructor(versions: Versions) {
    const { base, shared } = versions;
    this.#versions = versions;
    this.#lastSequence = shared.head.sequence;
    this.#sentElsewhere = [...base.queue.values()].filter((event) => hasSent(shared, event, base));
  }

  /** The messages that are due for a rule, once its alerts are `merged`. */
  of(rule: Rule, { before, ours, theirs }: States, merged: Alerts): Transition[] {
    const { gateway, base, local, shared, clock } = this.#versions;
    const sentHere = [...base.queue.values()].filter((event) => hasSent(local, event, base));
    const mine = this.#reports(rule, sentHere, local);
    const others = this.#reports(rule, this.#sentElsewhere, shared).filter(
      ({ mergedBy, sequence }) => mergedBy !== gateway || sequence <= this.#lastSequence,
    );
    // A merge that is retried finds its own changes in the KV store.
    const isMerged = (key: string): boolean => isDeepStrictEqual(theirs.get(key), ours.get(key));
    const [own, other] = [this.#saidIn(mine, before, ours), this.#saidIn(others, before, theirs, isMerged)];
    // The leader's summaries count whole locations, without the changes on this side.
    const isCounted = shared.head.summaries !== base.head.summaries;
    const nowMs = clock.wallMs();
    const due = [...own].flatMap(([key, said]): Due[] => {
      const kept = merged.get(key);
      const isFiring = isAlarm(kept);
      const isDisputed = other.has(key) && [said, other.get(key)].some((each) => each?.has(!isFiring));
      const isMiscounted = isCounted && [before, theirs].some((each) => isAlarm(each.get(key)) !== isFiring);
      // A silence withholds the alarm, and a recovery that is due anyway replaces it.
      if (!(isDisputed || isMiscounted) || kept?.isMuted || (isFiring && kept?.end && !kept.flap)) return [];
      // The alert as it fired says whom it was escalated to.
      const fired = [kept, ours.get(key), theirs.get(key), before.get(key)].find((each) => each?.phase === 'firing');
      const alert = fired ?? kept ?? { phase: 'over', sinceMs: nowMs, lastMs: nowMs };
      // A recovery keeps its time, or a gateway that merges later would take it for the end of a newer alarm.
      return [{ isFiring, isDisputed, member: [key, alert], atMs: isFiring ? nowMs : (kept ?? alert).lastMs }];
    });
    return transitionsOf(due, nowMs);
  }

  /** The events of a rule that one side has sent: some of those that were `queued` before the partition, and its new ones. */
  #reports({ id }: Rule, queued: EventRecord[], { events }: Mirror): EventRecord[] {
    const added = [...events.values()].filter(({ sequence }) => sequence > this.#versions.base.head.sequence);
    return [...queued, ...added].filter((event) => event.notification.id.startsWith(id) && isReport(event));
  }

  /** By key, what one side has said of an alert: `true` for an alarm, `false` for a recovery. */
  #saidIn(
    events: EventRecord[],
    before: Alerts,
    after: Alerts,
    isSkipped?: (key: string) => boolean,
  ): Map<string, Set<boolean>> {
    const said = new Map<string, Set<boolean>>();
    const note = (key: string, isFiring: boolean): unknown =>
      said.getOrInsertComputed(key, () => new Set()).add(isFiring);
    const keys = new Set([...before.keys(), ...after.keys()]);
    // A delivered event may be deleted, or name only some of its devices. The changes of state show what it said.
    for (const key of keys) {
      const [was, is] = [before.get(key), after.get(key)];
      const isFollowedUp = isAlarm(is) && (is?.reminders !== was?.reminders || is?.escalatedMs !== was?.escalatedMs);
      if ((isAlarm(is) !== isAlarm(was) || isFollowedUp) && !isSkipped?.(key)) note(key, isAlarm(is));
    }
    const keysOf = Map.groupBy(keys, (key) => subjectOf(key).device);
    for (const event of events) {
      const { state, metric, isMissing } = event.notification;
      const isMeant = (subject: ReturnType<typeof subjectOf>): boolean =>
        subject.isMissing === isMissing && (metric === undefined || metric === (subject.metric ?? metric));
      for (const device of this.#devicesOf(event)) {
        const known = keysOf.get(device)?.filter((key) => isMeant(subjectOf(key)));
        for (const key of known?.length ? known : [keyOf({ device, isMissing })]) note(key, state === 'firing');
      }
    }
    return said;
  }

  /** An event's devices by their present names. Its delivery has removed the unnamed ones, but not from the copy in `base`. */
  #devicesOf({ notification, unnamed, sequence, queuedMs }: EventRecord): string[] {
    const { base, names } = this.#versions;
    const all = [...notification.devices, ...(unnamed ?? base.queue.get(eventKey(sequence))?.unnamed ?? [])];
    return all.map((name) => presentName(names, name, queuedMs));
  }
}

function transitionsOf(due: Due[], nowMs: number): Transition[] {
  const kindOf = ({ member: [key], isFiring, isDisputed }: Due): string =>
    `${subjectOf(key).isMissing} ${isFiring} ${isDisputed}`;
  const batches = [...Map.groupBy(due, kindOf).values()].flatMap((alike) =>
    alike.length < BATCH_MIN ? alike.map((one) => [one]) : [alike],
  );
  return batches.map((batch) => ({
    ...transition(
      batch[0]?.isFiring ? 'firing' : 'resolved',
      batch.reduce((last, { atMs }) => Math.max(last, atMs), 0),
      batch.map(({ member }) => member),
    ),
    isGroup: batch.length > 1,
    isSilenced: false,
    correctedMs: nowMs,
    ...(!batch[0]?.isDisputed && { only: 'people' }),
  }));
}

/** Whether an event tells recipients the present state of alerts. Breaches beyond a rule's limit have no alert. */
export function isReport({
  notification: { state, devices, ack, escalatedTo, isPast, isEvent, facts },
  isSilenced,
}: EventRecord): boolean {
  return (
    devices.length > 0 &&
    state !== 'test' &&
    !isEvent &&
    !isSilenced &&
    !ack &&
    !escalatedTo &&
    !isPast &&
    facts.kind !== 'overflow'
  );
}

/** Whether one side has created an event since `base`, or delivered it to a recipient. */
export function hasSent(side: Mirror, { sequence }: EventRecord, base: Mirror): boolean {
  const [before, left] = [base, side].map(({ queue }) => queue.get(eventKey(sequence))?.targets);
  return before?.some((target) => !target.startsWith('store/') && !left?.includes(target)) ?? true;
}
