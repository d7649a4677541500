import { isDeepStrictEqual } from 'node:util';
import type { Clock } from '../../../../core/time/index.ts';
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
import { type Alert, type Alerts, isAboutDevices, type Rule, subjectOf } from '../core/index.ts';
import type { Mirror } from '../state/mirror.ts';
import { movedAlerts, presentName } from '../state/moves.ts';
import { probeKey, stateWrites } from '../state/records.ts';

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
  for (const some of inCommits(events, (event) => event))
    yield (head) => some.flatMap((event) => mergeEvent(event, events, versions, head));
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

/** `own` has the events that this gateway was responsible for while it was cut off. */
function mergeEvent(
  event: EventRecord,
  own: EventRecord[],
  { base, shared, names }: Versions,
  head: Head,
): Operation[] {
  const known = shared.eventWithId(event.notification.id);
  if (known === undefined) {
    if (event.sequence <= base.head.sequence) return [];
    const sequence = ++head.sequence;
    return [put(eventKey(sequence), { ...event, sequence })];
  }
  const devices = new Set(devicesOf(event, { base, names }));
  const earlier = (event.targets.length > 0 ? own : [])
    .filter(({ sequence, notification }) => sequence < event.sequence && notification.rule === event.notification.rule)
    .filter((each) => devicesOf(each, { base, names }).some((name) => devices.has(name)));
  const targets = known.targets.filter((target) => event.targets.includes(target));
  const merged = { ...known, targets, unnamed: targets.length > 0 ? known.unnamed : undefined };
  const writes = targets.length === known.targets.length ? [] : [put(eventKey(known.sequence), merged)];
  // A target that another gateway has served needs the event again, if this one has since repeated an earlier event about the device.
  const again = event.targets.filter(
    (target) =>
      !targets.includes(target) &&
      /^(?:to|contact)\//.test(target) &&
      earlier.some((each) => !each.targets.includes(target)),
  );
  const notification = { ...event.notification, id: `${event.notification.id}-again` };
  if (again.length === 0 || shared.eventWithId(notification.id)) return writes;
  const copy = {
    ...event,
    notification,
    targets: again,
    sequence: ++head.sequence,
    isReminder: true,
    isTransient: true,
  };
  return [...writes, put(eventKey(copy.sequence), copy)];
}

/** An event's devices by their present names. Its delivery has removed the unnamed ones, but not from the copy in `base`. */
function devicesOf(
  { notification, unnamed, sequence, queuedMs }: EventRecord,
  { base, names }: Pick<Versions, 'base' | 'names'>,
): string[] {
  const all = [...notification.devices, ...(unnamed ?? base.queue.get(eventKey(sequence))?.unnamed ?? [])];
  return all.map((name) => presentName(names, name, queuedMs));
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
  // The alarms that were queued when this gateway was cut off, and that it has sent since. The site may have sent them long before.
  const repeated = [...base.queue].filter(
    ([key, { targets }]) => (local.queue.get(key)?.targets.length ?? 0) < targets.length,
  );
  const alarms = new Set(
    repeated.flatMap(([, event]) =>
      event.notification.rule === rule.name && event.notification.state === 'firing'
        ? devicesOf(event, { base, names })
        : [],
    ),
  );
  for (const device of new Set([...before.keys(), ...ours.keys()])) {
    const [was, own, other] = [before.get(device), ours.get(device), theirs.get(device)];
    const isRepeated = alarms.has(subjectOf(device).device);
    if (isDeepStrictEqual(own, was) && !isRepeated) continue;
    /** One side's recoveries that are dated after an alert's firing (`atMs`), or were queued after it (`queuedMs`). */
    const isRecovered = (alert: Alert, side: Mirror, by: 'atMs' | 'queuedMs'): boolean =>
      recoveriesOf(rule, device, alert, side, names).some(
        ({ queuedMs, notification: { atMs } }) => ({ atMs, queuedMs })[by] > (alert.firedAtMs ?? alert.sinceMs),
      );
    const owesRecovery = (alert: Alert | undefined, side: Mirror): boolean =>
      alert?.phase === 'firing' && !isRecovered(alert, side, 'atMs');
    // If both changed, an alert that still owes its recovery wins, and otherwise the one with the later observation.
    const isOwn =
      isDeepStrictEqual(other, was) ||
      (!isDeepStrictEqual(own, was) &&
        !owesRecovery(other, local) &&
        (owesRecovery(own, shared) || rank(own) > rank(other)));
    // Keeps the local escalation if it went further than the shared one, so that every contact who was alerted also gets the recovery.
    if (
      other?.phase === 'firing' &&
      own?.sinceMs === other.sinceMs &&
      (own.escalatedMs ?? 0) > (other.escalatedMs ?? 0)
    )
      merged.set(device, { ...other, escalatedMs: own.escalatedMs, escalatedHash: own.escalatedHash });
    if (isOwn && own === undefined) merged.delete(device);
    else if (isOwn && own) merged.set(device, own);
    // The last message must be true. So an alarm or a recovery is due again if an outdated message followed it. Another `sinceMs` gives
    // its event a new id.
    const [kept, side] = [merged.get(device), isOwn ? shared : local];
    const again = (alert: Alert, change: Partial<Alert>) =>
      merged.set(device, { ...alert, ...change, sinceMs: alert.sinceMs + 0.001 });
    const isSame = ({ notification }: EventRecord): boolean => notification.sinceMs === Math.floor(kept?.sinceMs ?? 0);
    if (kept?.phase !== 'firing') {
      const end = { atMs: kept?.lastMs ?? clock.wallMs(), isGone: false };
      if (isRepeated && own?.phase === 'firing' && kept?.phase !== 'pending')
        again(own, { end, lastMs: end.atMs, group: undefined });
    } else if (!owesRecovery(kept, side)) continue;
    else if (recoveriesOf(rule, device, kept, side, names).some(isSame)) again(kept, {});
    else if (!kept.end && isRecovered(kept, side, 'queuedMs')) again(kept, { phase: 'pending', ack: undefined });
  }
  return stateWrites(rule, shared.alertsOf(rule), merged);
}

/** A firing alert that owes no recovery ranks lowest. */
function rank(alert: Alert | undefined): number {
  return alert?.phase === 'firing' ? -1 : (alert?.lastMs ?? 0);
}

/** One side's events that have reported the end of a firing alert's key to its recipients. */
function recoveriesOf(rule: Rule, key: string, alert: Alert, { events }: Mirror, names: DeviceNames): EventRecord[] {
  const { device, ...subject } = subjectOf(key);
  return [...events.values()].filter(
    ({ notification: { rule: name, state, atMs, devices, metric, isMissing }, isSilenced }) =>
      name === rule.name &&
      state === 'resolved' &&
      isSilenced === (alert.isMuted ?? false) &&
      devices.some((each) => each === device || presentName(names, each, atMs) === device) &&
      isMissing === subject.isMissing &&
      (metric === undefined || metric === (subject.metric ?? metric)),
  );
}
