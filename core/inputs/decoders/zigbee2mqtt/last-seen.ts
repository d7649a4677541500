import type { RoutedMessage } from '../../decoder.ts';
import type { Report } from '../../fields.ts';
import { reportOf } from '../../fields.ts';
import type { StateField } from './exposes.ts';

/*
 * zigbee2mqtt publishes a device's whole cached state: when the device reports, at each start, after a `/set`, and when a timer
 * clears `occupancy`. Only a report advances `last_seen`. In any other message, the changed fields are new although the device
 * sent nothing, and the other fields date from `last_seen`.
 *
 * Changes are found by comparing with the previous message. States and settings are also replicated, to survive a restart.
 */

/** A message is fresh if its `last_seen` is at most this old. zigbee2mqtt publishes reports at once, unless it debounces them. */
const FRESH_MS = 10_000;
/** Messages with one `last_seen` within this time are separate reports, because `ISO_8601_local` has only whole seconds. */
const SAME_SECOND_MS = 1_000;
/** A lag that stays constant (within jitterMs) for sinceMs means that the hub's clock is slow, or that it debounces reports. */
const SLOW_CLOCK = { sinceMs: 30_000, jitterMs: 2_000 };

type Values = [source: string, value: unknown][];
interface Previous {
  seenMs: number;
  /** When this `last_seen` was first and last received. */
  firstMs: number;
  lastMs: number;
  /** The time since which the device's reports have had a constant lag. */
  steadyMs: number;
  values: Values;
}
/** The replicated part of the previous message: its `last_seen` (null if it was fresh), and its states and settings. */
type States = [oldMs: number | null, values: Values];

export function seenReports(message: RoutedMessage, report: Report, fields: StateField[], seenMs: number): Report[] {
  const { receivedMs, recent } = message;
  const declared = message.declared.of(report.device);
  const [key, values] = [`previous/${report.device}`, valuesOf(fields)];
  const last = recent.get<Previous>(key);
  // Compare only with an earlier message, here and in `states`, so that a redelivered message is not compared with itself.
  const isLater =
    last && (last.lastMs < receivedMs || (last.lastMs === receivedMs && `${last.values}` !== `${values}`));
  const same = isLater && last.seenMs === seenMs ? last : undefined;
  const [oldMs, states] = declared.previous<States>('states') ?? [];
  const lagMs = receivedMs - seenMs;
  const isFresh = lagMs <= FRESH_MS;
  const isAsLate = last && Math.abs(last.firstMs - last.seenMs - lagMs) <= SLOW_CLOCK.jitterMs;
  const steadyMs = same?.steadyMs ?? (isAsLate ? last.steadyMs : receivedMs);
  recent.set(key, { seenMs, firstMs: same?.firstMs ?? receivedMs, lastMs: receivedMs, steadyMs, values });
  try {
    if (isFresh || (!same && receivedMs - steadyMs >= SLOW_CLOCK.sinceMs)) noteLag(message, isFresh ? 0 : lagMs);
    declared.set('states', [isFresh ? null : seenMs, valuesOf(fields.filter(({ isMeasured }) => !isMeasured))]);
  } catch {
    // Ignore a full decoder state store, so that the reading is still stored.
  }
  if (isFresh && receivedMs - (same?.firstMs ?? receivedMs) < SAME_SECOND_MS) return reportOf(report, fields);

  const isStored = same !== undefined || oldMs === seenMs;
  const history: Report = { ...report, time: seenMs, timing: 'history' };
  // Store all fields of a delayed message with a new `last_seen`, unless it may duplicate a report stored before the gateway
  // restarted.
  if (!isStored && (isLater || oldMs !== null)) {
    // If the report is no later than is usual for this hub, keep its timestamp but treat it as live data, so that alerts still
    // fire or `lattice status` flags the hub's clock.
    const isLive = lagMs <= (message.declared.get<number>('lag') ?? 0) + FRESH_MS;
    return reportOf(isLive ? { ...report, time: seenMs } : history, fields);
  }
  const before = new Map(same?.values ?? states);
  const changed = fields.filter(
    ({ source, value, isMeasured }) => (!isMeasured || before.has(source)) && before.get(source) !== value,
  );
  const missed = isStored ? [] : fields.filter(({ isMeasured }) => isMeasured);
  return [...reportOf(history, missed), ...reportOf({ ...report, timing: 'unheard' }, changed)];
}

function valuesOf(fields: StateField[]): Values {
  return fields.map(({ source, value }) => [source, value]);
}

/**
 * Saves the hub's usual reporting delay in replicated state, so that it also applies to rarely reporting devices and after a
 * restart.
 */
function noteLag({ declared }: RoutedMessage, lagMs: number): void {
  if (Math.abs((declared.get<number>('lag') ?? 0) - lagMs) > SLOW_CLOCK.jitterMs) declared.set('lag', lagMs);
}
