import type { Clock } from '../../../../core/base/time/index.ts';
import type { DeviceNames, Move } from '../../../edits/index.ts';
import type { EventRecord } from '../../notifications/index.ts';
import {
  type Alert,
  type Alerts,
  isAboutSites,
  type Names,
  type Observation,
  subjectOf,
  withFacts,
} from '../core/index.ts';
import type { Directory } from './directory.ts';
import type { Mirror } from './mirror.ts';

/** Returns the rename or merge unless a wrong clock has dated it in the future, where it would apply to every new alert until then. */
export const past = (move: Move | undefined, nowMs: number): Move | undefined =>
  move && move.atMs <= nowMs + 1_000 ? move : undefined;

/** For this long after a rename, gateways, rules and locations may still use the old name. */
export const MOVE_MS = 30_000;
/** Without a quorum, a device's location may take this long to follow its rename. */
export const RENAME_MS = 3_600_000;

type Renames = { labels: Pick<Directory, 'locationOf'>; names: DeviceNames; clock: Clock };

/**
 * The move that has taken a device away from a name since `atMs`. It may be earlier, if no other device has taken the name, since a gateway
 * uses the old name until it learns of the move.
 */
export function moveFrom(device: string, atMs: number, names: DeviceNames, nowMs: number): Move | undefined {
  const isVacant = !names.isRenamed(device) && (names.nameOf(device) ?? device) !== device;
  const fromMs = isVacant ? 0 : atMs - MOVE_MS;
  const earlier = names.moveOnto(device, fromMs) ? undefined : names.moveSince(device, fromMs);
  return past(names.moveSince(device, atMs) ?? (earlier?.kind === 'rename' ? earlier : undefined), nowMs);
}

/** Gives observations their devices' current names. One of a sensor that was replaced keeps its name. */
export function movedObservations(observations: Observation[], names: DeviceNames, nowMs: number): Observation[] {
  return observations.map((each) => {
    const { device } = subjectOf(each.device);
    const move = names.revision > 0 ? moveFrom(device, each.atMs, names, nowMs) : undefined;
    return move?.kind === 'rename' ? { ...each, device: move.to + each.device.slice(device.length) } : each;
  });
}

/** Re-keys a rule's alerts by their devices' current names. Also returns the observations that end alerts, as of replaced sensors. */
export function movedAlerts(before: Alerts, names: DeviceNames, nowMs: number): [Alerts, Observation[]] {
  if (names.revision === 0) return [before, []];
  const ended: Observation[] = [];
  const end = (device: string, { atMs }: Move): unknown =>
    ended.push({ device, level: 'gone', atMs: atMs + 1, reason: 'replaced' });
  const alerts = new Map(before);
  const moving = [...before].flatMap(([key, alert]) => {
    const { device } = subjectOf(key);
    // Looks for renames and merges since the alert last changed. If the clock was set back, `lastMs` is left in the future, so this uses
    // `alert.sinceMs`, which the state machine clamps to the present.
    const { firedAtMs = 0, movedMs = 0 } = alert;
    const sinceMs = Math.max(alert.lastMs > nowMs + 1_000 ? alert.sinceMs : alert.lastMs, firedAtMs, movedMs);
    const [move, onto] = [moveFrom(device, sinceMs, names, nowMs), past(names.moveOnto(device, sinceMs), nowMs)];
    // Replacing a sensor does not end an unacknowledged alert that the device left the rule's location (`moved`) or lost a metric in an
    // earlier replacement (`replaced`), since the new sensor may have the same problem.
    const isKept = !alert.ack && ['moved', 'replaced'].includes(alert.noData?.cause ?? '');
    if (!isKept && move === undefined && onto?.kind === 'merge' && onto.untilMs === undefined) end(key, onto);
    return move ? { key, alert, move, isKept, movedKey: move.to + key.slice(device.length) } : [];
  });
  // Takes all out first, since a device may have taken the name that another has left.
  for (const { key } of moving) alerts.delete(key);
  for (const { key, alert, move, isKept, movedKey } of moving) {
    const other = alerts.get(movedKey);
    // An older alert under the new name is an earlier device's, and has to end first.
    const isSame =
      move.kind === 'rename' && !!other && Math.max(other.lastMs, other.firedAtMs ?? 0) > move.atMs - MOVE_MS;
    if ((other && !isSame && other.phase !== 'over') || (move.kind === 'merge' && alert.phase === 'over')) {
      if (!alerts.has(key)) alerts.set(key, alert);
      continue;
    }
    if (move.kind === 'merge') {
      alerts.set(movedKey, { ...alert, lastMs: move.atMs });
      if (!isKept && move.untilMs !== undefined) end(movedKey, move);
      continue;
    }
    // If the device has an alert under both names, the one that was notified stays, and ends if the other has ended since.
    const [kept, lost] = [alert, ...(isSame ? [other] : [])].sort(
      (a, b) => Number(b.phase === 'firing') - Number(a.phase === 'firing') || b.lastMs - a.lastMs,
    ) as [Alert, Alert?];
    alerts.set(movedKey, { ...kept, movedMs: move.atMs });
    if (lost?.phase === 'over' && kept.phase === 'firing')
      ended.push({ device: movedKey, level: 'clear', atMs: lost.lastMs });
  }
  return [alerts, ended];
}

/** The name that has a device's location. That is still the former one until the labels have followed a rename. */
export function labelledName(device: string, { labels, names, clock }: Renames): string {
  if (!names.isRenamed(device) || labels.locationOf(device)) return device;
  const move = names.moveOnto(device, clock.wallMs() - RENAME_MS);
  return move?.kind === 'rename' && !names.moveOnto(move.from, move.atMs) ? move.from : device;
}

/** The present name of the device that had a name at a time. */
export const presentName = (names: DeviceNames, name: string, atMs: number): string =>
  // `moveSince` misses a rename that a wrong clock dated before `atMs`. So this falls back to `nameOf`, which maps a device's first name to
  // its current one regardless of time, unless a renamed device is using `name`.
  names.moveSince(name, atMs)?.to ?? (names.isRenamed(name) ? undefined : names.nameOf(name)) ?? name;

/** The alert history with the devices' present names. The stored events stay as they were sent. */
export function movedEvents({ events }: Mirror, names: DeviceNames, labels: Names): EventRecord[] {
  return Array.from(events.values(), ({ notification: sent, ...event }) => {
    if (isAboutSites(sent.when)) return { ...event, notification: sent };
    const devices = sent.devices.map((name) => presentName(names, name, sent.atMs));
    const device = devices[sent.devices.indexOf(sent.device)] ?? sent.device;
    if (devices.every((name, at) => name === sent.devices[at])) return { ...event, notification: sent };
    const moved = { ...sent, device, devices };
    if (sent.facts.kind === 'notice') return { ...event, notification: moved };
    const worst = sent.facts.device && { device: presentName(names, sent.facts.device, sent.atMs) };
    return { ...event, notification: withFacts(moved, { ...sent.facts, ...worst }, labels) };
  });
}
