import type { Report, RoutedMessage } from '../../decoder.ts';
import { reportOf } from '../../fields.ts';
import type { StateField } from './exposes.ts';

/*
 * zigbee2mqtt publishes a device's whole cached state: when the device reports, at each start, after a `/set`, and when a timer
 * clears `occupancy`. Only a report advances `last_seen`. Of any other message, the fields that changed are new, though the device
 * was not heard, and the rest describes the time of `last_seen`.
 *
 * The previous message shows exactly what changed. Its states and settings are also replicated, for the next process.
 */

/** A report is published at once, unless it is debounced. */
const FRESH_MS = 10_000;
/** `ISO_8601_local` has whole seconds, so two reports may have one `last_seen`. */
const SAME_SECOND_MS = 1_000;
/** A device's reports that are equally late for this long show that the hub's clock is slow, or that they are debounced. */
const SLOW_CLOCK = { sinceMs: 30_000, jitterMs: 2_000 };

type Values = [source: string, value: unknown][];
interface Previous {
  seenMs: number;
  /** When this `last_seen` was first and last received. */
  firstMs: number;
  lastMs: number;
  /** Since when the device's reports have been as late as this one. */
  steadyMs: number;
  values: Values;
}
/** `oldMs` is the `last_seen` of a message that was not fresh. */
type States = [oldMs: number | null, values: Values];

export function seenReports(message: RoutedMessage, report: Report, fields: StateField[], seenMs: number): Report[] {
  const { receivedMs, recent } = message;
  const declared = message.declared.of(report.device);
  const [key, values] = [`previous/${report.device}`, valuesOf(fields)];
  const last = recent.get<Previous>(key);
  // A message that is read a second time must not be compared with itself, here or in `states`.
  const isLater =
    last && (last.lastMs < receivedMs || (last.lastMs === receivedMs && `${last.values}` !== `${values}`));
  const same = isLater && last.seenMs === seenMs ? last : undefined;
  const [oldMs, states] = declared.get<States>('states', receivedMs - 1) ?? [];
  const lagMs = receivedMs - seenMs;
  const isFresh = lagMs <= FRESH_MS;
  const isAsLate = last && Math.abs(last.firstMs - last.seenMs - lagMs) <= SLOW_CLOCK.jitterMs;
  const steadyMs = same?.steadyMs ?? (isAsLate ? last.steadyMs : receivedMs);
  recent.set(key, { seenMs, firstMs: same?.firstMs ?? receivedMs, lastMs: receivedMs, steadyMs, values });
  try {
    if (isFresh || (!same && receivedMs - steadyMs >= SLOW_CLOCK.sinceMs)) noteLag(message, isFresh ? 0 : lagMs);
    declared.set('states', [isFresh ? null : seenMs, valuesOf(fields.filter(({ isMeasured }) => !isMeasured))]);
  } catch {
    // A full store must not cost the reading.
  }
  if (isFresh && receivedMs - (same?.firstMs ?? receivedMs) < SAME_SECOND_MS) return reportOf(report, fields);

  const isStored = same !== undefined || oldMs === seenMs;
  const history: Report = { ...report, time: seenMs, timing: 'history' };
  // Only after a restart is it unknown whether this is the last fresh report.
  if (!isStored && (isLater || oldMs !== null)) {
    // A report that is no later than usual keeps its timestamp but is live, so that alerts work or `status` reports the clock.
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

/** Replicates how late the hub's reports are, so that a device that rarely reports is live too, also after a restart. */
function noteLag({ declared }: RoutedMessage, lagMs: number): void {
  if (Math.abs((declared.get<number>('lag') ?? 0) - lagMs) > SLOW_CLOCK.jitterMs) declared.set('lag', lagMs);
}
