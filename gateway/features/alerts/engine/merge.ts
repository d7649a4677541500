import { isDeepStrictEqual } from 'node:util';
import type { Clock } from '../../../../core/time/index.ts';
import type { Operation } from '../../../cluster/coordination/index.ts';
import type { DeviceNames } from '../../../edits/index.ts';
import type { Change } from '../../notifications/index.ts';
import { type EventRecord, eventKey, type Head, PROBLEMS_PREFIX, put } from '../../notifications/index.ts';
import { type Alert, type Alerts, isAboutDevices, type Rule, subjectOf } from '../core/index.ts';
import type { Mirror } from '../state/mirror.ts';
import { movedAlerts, presentName } from '../state/moves.ts';
import { probeKey, stateWrites } from '../state/records.ts';

const EVENTS_PER_COMMIT = 50;
/** The leader recognizes an observation that was applied already, if it is this recent. */
const KNOWN_MS = 240_000;

/** `local` and `shared` both began as `base`: the first changed on this gateway alone, the second in the KV store. */
interface Versions {
  gateway: string;
  names: DeviceNames;
  clock: Clock;
  base: Mirror;
  local: Mirror;
  shared: Mirror;
}

/** The commits of a three-way merge into the KV store. All but the last, which adds the counters, are idempotent. */
export function* mergeChanges(versions: Versions): Generator<Change> {
  const { gateway, base, local, shared, clock } = versions;
  const events = [...local.events].flatMap(([key, event]) =>
    event.sequence > base.head.sequence || base.queue.has(key) ? [event] : [],
  );
  for (let at = 0; at < events.length; at += EVENTS_PER_COMMIT)
    yield (head) => events.slice(at, at + EVENTS_PER_COMMIT).flatMap((event) => mergeEvent(event, versions, head));
  for (const key of new Set([...base.records.keys(), ...local.records.keys()]))
    if (key.startsWith(PROBLEMS_PREFIX)) yield () => mergeProblem(key, versions);
  for (const rule of local.rules.values()) {
    yield () => (shared.rules.get(rule.name)?.id === rule.id ? mergeAlerts(rule, versions) : []);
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

function mergeEvent(event: EventRecord, { base, shared }: Versions, head: Head): Operation[] {
  const known = shared.eventWithId(event.notification.id);
  if (known === undefined) {
    if (event.sequence <= base.head.sequence) return [];
    const sequence = ++head.sequence;
    return [put(eventKey(sequence), { ...event, sequence })];
  }
  const targets = known.targets.filter((target) => event.targets.includes(target));
  return targets.length === known.targets.length ? [] : [put(eventKey(known.sequence), { ...known, targets })];
}

/** Merges the record of a notified site problem. If both the local copy and the KV store have changed it, the later change wins. */
function mergeProblem(key: string, { base, local, shared }: Versions): Operation[] {
  const [was, own, other] = [base, local, shared].map(({ records }) => records.get(key)?.value);
  const changedMs = (value = '{}'): number => JSON.parse(value).atMs ?? 0;
  if (own === was || (other !== was && changedMs(other) >= changedMs(own))) return [];
  return [own === undefined ? { op: 'delete', range: { key } } : { op: 'put', key, value: own }];
}

function mergeAlerts(rule: Rule, { base, local, shared, names, clock }: Versions): Operation[] {
  const alertsOf = (mirror: Mirror): Alerts =>
    isAboutDevices(rule.condition)
      ? movedAlerts(mirror.alertsOf(rule), names, clock.wallMs())[0]
      : mirror.alertsOf(rule);
  const [before, ours, theirs] = [alertsOf(base), alertsOf(local), alertsOf(shared)];
  const merged = new Map(theirs);
  for (const device of new Set([...before.keys(), ...ours.keys()])) {
    const [was, own, other] = [before.get(device), ours.get(device), theirs.get(device)];
    if (isDeepStrictEqual(own, was)) continue;
    // If both changed, an alert that still owes its recovery wins, and otherwise the one with the later observation.
    const isOwn =
      isDeepStrictEqual(other, was) ||
      (!owesRecovery(rule, device, other, local, names) &&
        (owesRecovery(rule, device, own, shared, names) || rank(own) > rank(other)));
    // Keeps the local escalation if it went further than the shared one, so that every contact who was alerted also gets the recovery.
    if (
      other?.phase === 'firing' &&
      own?.sinceMs === other.sinceMs &&
      (own.escalatedMs ?? 0) > (other.escalatedMs ?? 0)
    )
      merged.set(device, { ...other, escalatedMs: own.escalatedMs, escalatedHash: own.escalatedHash });
    if (isOwn && own === undefined) merged.delete(device);
    else if (isOwn && own) merged.set(device, own);
    // One side has sent an all-clear, perhaps after the other's new alarm. `isMuted` makes the leader send the alarm again.
    const [kept, lost] = [merged.get(device), isOwn ? other : own];
    if (was?.phase === 'firing' && isOpen(kept) && kept.sinceMs !== was.sinceMs && !isOpen(lost))
      merged.set(device, { ...kept, isMuted: true });
  }
  return stateWrites(rule, shared.alertsOf(rule), merged);
}

const isOpen = (alert: Alert | undefined): alert is Alert => alert?.phase === 'firing' && !alert.end;

/** A firing alert that owes no recovery ranks lowest. */
function rank(alert: Alert | undefined): number {
  return alert?.phase === 'firing' ? -1 : (alert?.lastMs ?? 0);
}

/** Whether the alert fires, and the other side has not reported its recovery. */
function owesRecovery(
  rule: Rule,
  key: string,
  alert: Alert | undefined,
  { events }: Mirror,
  names: DeviceNames,
): boolean {
  if (alert?.phase !== 'firing') return false;
  const { device, ...subject } = subjectOf(key);
  return ![...events.values()].some(
    ({ notification: { rule: name, state, atMs, devices, metric, isMissing }, isSilenced }) =>
      name === rule.name &&
      state === 'resolved' &&
      isSilenced === (alert.isMuted ?? false) &&
      atMs > (alert.firedAtMs ?? alert.sinceMs) &&
      devices.some((each) => each === device || presentName(names, each, atMs) === device) &&
      isMissing === subject.isMissing &&
      (metric === undefined || metric === (subject.metric ?? metric)),
  );
}
