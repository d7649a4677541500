import { isDeepStrictEqual } from 'node:util';
import type { Operation } from '../../../cluster/coordination/index.ts';
import type { DeviceNames } from '../../../edits/index.ts';
import {
  type Change,
  type EventRecord,
  eventKey,
  type Head,
  inCommits,
  PROBLEMS_PREFIX,
  put,
} from '../../notifications/index.ts';
import {
  type Alert,
  type Alerts,
  isAboutDevices,
  type Notification,
  type Rule,
  subjectOf,
  type Transition,
} from '../core/index.ts';
import type { Mirror } from '../state/mirror.ts';
import { movedAlerts, presentName } from '../state/moves.ts';
import { probeKey, stateWrites } from '../state/records.ts';
import { Corrections, hasSent, isReport, type States, type Versions } from './corrections.ts';

/** The leader recognizes an observation that was applied already, if it is this recent. */
const KNOWN_MS = 240_000;

export interface MergeOptions extends Versions {
  /** The writes that queue a notification. */
  record: (rule: Rule, transition: Transition, head: Head, reason?: string) => Operation[];
}

/** The commits of a three-way merge into the KV store. A retry may repeat a correction, or add the counters again. */
export function* mergeChanges(versions: MergeOptions): Generator<Change> {
  const { gateway, base, local, shared, clock, record } = versions;
  // The saved copy lacks the events that were queued before the partition, once they are delivered.
  const queued = [...base.queue].map(([key, event]) => local.events.get(key) ?? { ...event, targets: [] });
  const events = [...queued, ...[...local.events.values()].filter(({ sequence }) => sequence > base.head.sequence)];
  const corrections = new Corrections(versions);
  for (const some of inCommits(events, (event) => event))
    yield (head) => some.flatMap((event) => mergeEvent(event, versions, head));
  for (const key of new Set([...base.records.keys(), ...local.records.keys()]))
    if (key.startsWith(PROBLEMS_PREFIX)) yield () => mergeProblem(key, versions);
  for (const rule of local.rules.values()) {
    yield (head) => {
      const present = shared.rules.get(rule.name);
      if (present?.id !== rule.id) return [];
      const alertsOf = (mirror: Mirror): Alerts =>
        isAboutDevices(rule.condition)
          ? movedAlerts(mirror.alertsOf(rule), versions.names, clock.wallMs())[0]
          : mirror.alertsOf(rule);
      const states = { before: alertsOf(base), ours: alertsOf(local), theirs: alertsOf(shared) };
      const merged = mergeAlerts(rule, states, versions);
      const due = corrections.of(rule, states, merged);
      for (const { state, members } of due)
        for (const [key, alert] of state === 'firing' ? members : []) merged.set(key, renewed(alert));
      const repeated = due.flatMap((each) => record(present, each, head, reasonOf(each)));
      return [...stateWrites(rule, shared.alertsOf(rule), merged), ...repeated];
    };
    const waiting = local.inbox.get(rule.name);
    // An old write of this gateway has timed out, and was applied here since. A recent one may have reached only the KV store.
    for (const [key, { observations }] of [...(shared.inbox.get(rule.name) ?? [])]) {
      const isOld = key.includes(`/${gateway}-`) && observations.every(({ atMs }) => clock.wallMs() - atMs > KNOWN_MS);
      if ((base.records.has(key) || isOld) && !waiting?.has(key)) yield () => [{ op: 'delete', range: { key } }];
    }
    for (const [key, entry] of waiting ?? []) if (!base.records.has(key)) yield () => [put(key, entry)];
  }
  yield (head) => {
    for (const name of ['delivered', 'retried', 'failed', 'dropped'] as const)
      head[name] += local.head[name] - base.head[name];
    const { lastError } = local.head;
    if (lastError !== undefined && lastError.atMs > (head.lastError?.atMs ?? 0)) head.lastError = lastError;
    return isDeepStrictEqual(head, shared.head) ? [] : [put(probeKey(gateway), 0)];
  };
}

/** A recovery's usual sentence needs the alert as it fired, which neither side may have any more. */
const reasonOf = ({ members }: Transition): string | undefined =>
  members.some(([, { phase }]) => phase !== 'firing') ? 'the alert is over' : undefined;

function mergeEvent(event: EventRecord, { gateway, base, local, shared }: Versions, head: Head): Operation[] {
  const add = (added: EventRecord): Operation[] => {
    if (shared.eventWithId(added.notification.id)) return [];
    const sequence = ++head.sequence;
    return [put(eventKey(sequence), { ...added, sequence, mergedBy: gateway })];
  };
  const known = shared.eventWithId(event.notification.id);
  if (known === undefined && event.sequence > base.head.sequence) return add(event);
  // Records that an event was sent once more, since that may contradict a gateway that merges later. The id changes with each
  // delivery, so that a retried merge records one that followed the last attempt.
  const id = `${event.notification.id}-${gateway}-${base.head.sequence}-${event.targets.length}`;
  const notification = { ...event.notification, id };
  const isRepeated = isReport(event) && hasSent(local, event, base);
  const writes = isRepeated ? add({ ...event, notification, targets: [], unnamed: undefined, isReminder: true }) : [];
  const targets = known?.targets.filter((target) => event.targets.includes(target)) ?? [];
  if (known === undefined || targets.length === known.targets.length) return writes;
  const unnamed = targets.length > 0 ? known.unnamed : undefined;
  return [...writes, put(eventKey(known.sequence), { ...known, targets, unnamed })];
}

/** Merges the record of a notified site problem. If both the local copy and the KV store have changed it, the later change wins. */
function mergeProblem(key: string, { base, local, shared }: Versions): Operation[] {
  const [was, own, other] = [base, local, shared].map(({ records }) => records.get(key)?.value);
  const changedMs = (value = '{}'): number => JSON.parse(value).atMs ?? 0;
  if (own === was || (other !== was && changedMs(other) >= changedMs(own))) return [];
  return [own === undefined ? { op: 'delete', range: { key } } : { op: 'put', key, value: own }];
}

function mergeAlerts(
  rule: Rule,
  { before, ours, theirs }: States,
  { local, shared, names }: Versions,
): Map<string, Alert> {
  const merged = new Map(theirs);
  for (const device of new Set([...before.keys(), ...ours.keys()])) {
    const [was, own, other] = [before.get(device), ours.get(device), theirs.get(device)];
    if (isDeepStrictEqual(own, was)) continue;
    const owesRecovery = (alert: Alert | undefined, side: Mirror): boolean =>
      alert?.phase === 'firing' &&
      !recoveriesOf(rule, device, alert, side, names).some(({ atMs }) => atMs > (alert.firedAtMs ?? alert.sinceMs));
    // If both changed, an alert that still owes its recovery wins, and otherwise the one with the later observation.
    const isOwn =
      isDeepStrictEqual(other, was) ||
      (!owesRecovery(other, local) && (owesRecovery(own, shared) || rank(own) > rank(other)));
    // Keeps the local escalation if it went further than the shared one, so that every contact who was alerted also gets the recovery.
    if (
      other?.phase === 'firing' &&
      own?.sinceMs === other.sinceMs &&
      (own.escalatedMs ?? 0) > (other.escalatedMs ?? 0)
    )
      merged.set(device, { ...other, escalatedMs: own.escalatedMs, escalatedHash: own.escalatedHash });
    if (isOwn && own === undefined) merged.delete(device);
    else if (isOwn && own) merged.set(device, own);
    const [kept, side] = [merged.get(device), isOwn ? shared : local];
    if (kept === undefined || !owesRecovery(kept, side)) continue;
    if (recoveriesOf(rule, device, kept, side, names).some(({ sinceMs }) => sinceMs === Math.floor(kept.sinceMs)))
      merged.set(device, renewed(kept));
  }
  return merged;
}

/** Gives a firing alert's recovery a new id. Otherwise it would be dropped as a duplicate, if one side has reported an earlier one. */
function renewed(alert: Alert): Alert {
  const { sinceMs, firedAtMs = sinceMs } = alert;
  return { ...alert, sinceMs: sinceMs + 0.001, firedAtMs: firedAtMs + 0.001 };
}

/** A firing alert that owes no recovery ranks lowest. */
function rank(alert: Alert | undefined): number {
  return alert?.phase === 'firing' ? -1 : (alert?.lastMs ?? 0);
}

/** One side's events that have reported the end of a firing alert's key to its recipients. */
function recoveriesOf(rule: Rule, key: string, alert: Alert, { events }: Mirror, names: DeviceNames): Notification[] {
  const { device, ...subject } = subjectOf(key);
  return [...events.values()]
    .filter(
      ({ notification: { rule: name, state, atMs, devices, metric, isMissing }, isSilenced }) =>
        name === rule.name &&
        state === 'resolved' &&
        isSilenced === (alert.isMuted ?? false) &&
        devices.some((each) => each === device || presentName(names, each, atMs) === device) &&
        isMissing === subject.isMissing &&
        (metric === undefined || metric === (subject.metric ?? metric)),
    )
    .map(({ notification }) => notification);
}
