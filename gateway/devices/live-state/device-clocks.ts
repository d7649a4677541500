import { Cache } from '../../../core/base/structures/index.ts';
import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../../core/base/time/units.ts';
import { Access, DEVICE_SCOPE, type DeclarationStore, Declarations } from '../../../core/inputs/declarations.ts';
import { zoneOffsetMs } from '../../../core/inputs/local-time.ts';
import {
  type DeviceUpdate,
  deviceKey,
  type InputMessage,
  type NormalReading,
  READING_LIMITS,
  type StatedTime,
  type TimeSettler,
} from '../../../core/protocol/index.ts';

/*
 * Compares devices' timestamps with their receive times. One late timestamp proves nothing, since it may be buffered history. But a backlog
 * is sent at the speed of the link, while a wrong clock keeps pace with the receive time. What that shows is saved as a declaration of the
 * device, so a message that is read again, by any gateway, gets the same time.
 */

/** The name of a device's `Verdict` among its declarations. */
export const CLOCK = 'clock';
/** No link delays every reading by this much, and no running total is dated this far back. */
export const WRONG_CLOCK_LAG_MS = 35 * DAY_MS;
/** A local time this close to the present in some zone may be in that zone. */
const ZONE_ERROR_MS_MAX = 2 * MINUTE_MS;
const WATCHED_MAX = 10_000;

/**
 * The wrong clocks, by their speed: running, stopped, `millis()` and `micros()`. One is recognized once it has kept that pace, within
 * `jitterMs`, for `spanMs` and over as many later `readings`. After that it may be off by `slackMs`.
 */
const PACES = [
  { rate: 1, jitterMs: 1_500, slackMs: 5 * MINUTE_MS, spanMs: 12_000, readings: 3, reason: 'is far behind' },
  { rate: 0, jitterMs: 0, slackMs: 0, spanMs: 12_000, readings: 3, reason: 'has stopped' },
  { rate: 1e3, jitterMs: 40, slackMs: 5_000, spanMs: 1_500, readings: 1, reason: 'counts the uptime' },
  { rate: 1e6, jitterMs: 40, slackMs: 5_000, spanMs: 1_500, readings: 1, reason: 'counts the uptime' },
];
type Pace = (typeof PACES)[number];
/** A ceramic resonator is up to 1% off, and a sleep timer more. */
const DRIFT = 0.03;
/** An uptime that could be a backlog takes longer to prove. A zone needs less proof than a wrong clock. */
const SPAN_MS = { doubtfulUptime: MINUTE_MS, zone: 4_000 };
/** Messages closer together may be a backlog, which has the pace of `millis()` if readings of every 10 s are sent every 10 ms. */
const BACKLOG_GAP_MS = 500;

/** A timestamp, and when it was received. */
type Mark = [tsMs: number, receivedMs: number];

interface Verdict {
  /** The zone of the device's local times, as a UTC offset in ms. */
  zone?: number | 'site';
  /** The timestamps that continue this mark at this rate are not used. */
  wrong?: [...Mark, rate: number];
}

/** A device's late timestamps since `first`, and the paces that fit all of them. `readings` counts those with a new time or new values. */
interface Watch {
  first: Mark;
  paces: Pace[];
  readings: number;
  last: [...Mark, metrics: NormalReading['metrics']];
}

type Timed = [reading: NormalReading, stated: StatedTime];

export class DeviceClocks implements TimeSettler {
  readonly #store: DeclarationStore;
  readonly #watches = new Cache<string, Watch | undefined>(WATCHED_MAX);

  constructor(store: DeclarationStore) {
    this.#store = store;
  }

  settle(updates: DeviceUpdate[], stated: ReadonlyMap<NormalReading, StatedTime>, message: InputMessage): void {
    const timed = updates.filter(({ site, device, reading }) => {
      const time = reading && !reading.isTimeRelative ? stated.get(reading) : undefined;
      if (time === undefined) return false;
      if (updates.length > 1 || time.localMs !== undefined || isLate([time.tsMs, message.receivedMs])) return true;
      // A timely reading can only end a doubt, and most devices have raised none.
      const key = deviceKey(site, device);
      return (this.#watches.get(key) ?? this.#store.get(DEVICE_SCOPE + key, CLOCK)) !== undefined;
    });
    if (timed.length === 0) return;
    for (const [key, own] of Map.groupBy(timed, ({ site, device }) => deviceKey(site, device))) {
      const all = own.map(({ reading }) => [reading, stated.get(reading as NormalReading)] as Timed);
      const [reading, newest] = all.reduce((one, other) => (other[1].tsMs > one[1].tsMs ? other : one));
      const declared = new Declarations(new Access(this.#store, message, false), DEVICE_SCOPE + key);
      const before = declared.get<Verdict>(CLOCK) ?? {};
      // An InfluxDB client may rewrite an old point at any time.
      const isAlone = updates.length === 1 && !reading.timing && !reading.isListed && own[0]?.input !== 'influxdb';
      let verdict =
        message.isTrial || message.isUndated
          ? before
          : this.#judge(key, before, [reading, newest], message.receivedMs, isAlone);
      try {
        if (verdict !== before) declared.set(CLOCK, verdict);
      } catch {
        // The CRDT state is full, so another gateway could not follow the new verdict.
        verdict = before;
      }
      for (const each of all) applyZone(each, verdict, message.receivedMs);
      const pace = isAlone ? wrongPace(verdict, [utcMsOf(newest, verdict), message.receivedMs]) : undefined;
      if (pace !== undefined && reading.tsMs !== undefined) useReceiveTime(reading, newest.key, pace);
    }
  }

  /** Returns `known` itself unless the device's newest timestamp changes it. */
  #judge(key: string, known: Verdict, [reading, stated]: Timed, receivedMs: number, isAlone: boolean): Verdict {
    const mark: Mark = [utcMsOf(stated, known), receivedMs];
    const lagMs = receivedMs - mark[0];
    const earlier = this.#watches.get(key);
    const watch = isLate(mark) ? extended(earlier, mark, reading) : undefined;
    if (watch !== earlier) this.#watches.set(key, watch);
    const spanMs = receivedMs - (watch?.first[1] ?? receivedMs);

    const zone = zoneOf(stated, receivedMs);
    if (zone !== undefined && zone !== (known.zone ?? (stated.localMs === stated.tsMs ? 'site' : undefined))) {
      const isSteady = spanMs >= SPAN_MS.zone && watch?.paces.some(({ rate }) => rate === 1);
      const isFirstUtc = zone === 0 && known.zone === undefined && earlier === undefined;
      // An hourly total may be dated at the start of its hour.
      const isOnTheHour = (stated.localMs as number) % HOUR_MS === 0;
      if (watch === undefined || ((isSteady || isFirstUtc) && !isOnTheHour)) return { zone };
    }
    const { wrong, ...rest } = known;
    if (watch === undefined) return wrong !== undefined && lagMs >= -READING_LIMITS.futureMsMax ? rest : known;
    if (!isAlone || wrongPace(known, mark) !== undefined) return known;
    const isOld = lagMs > WRONG_CLOCK_LAG_MS;
    const isSpaced = spanMs >= watch.readings * BACKLOG_GAP_MS || reading.tsMs === undefined;
    const pace = watch.paces.find((each) => {
      if (watch.readings < each.readings || spanMs < each.spanMs) return false;
      if (each.rate <= 1) return isOld;
      return stated.isNumber && (spanMs >= SPAN_MS.doubtfulUptime ? isOld || isSpaced : isOld && isSpaced);
    });
    return pace === undefined ? known : { ...rest, wrong: [...mark, pace.rate] };
  }
}

const isLate = ([tsMs, receivedMs]: Mark): boolean => receivedMs - tsMs > READING_LIMITS.futureMsMax;

function extended(watch: Watch | undefined, mark: Mark, { metrics }: NormalReading): Watch {
  const paces = watch?.paces.filter(({ rate, jitterMs }) => keepsPace(watch.first, mark, rate, jitterMs)) ?? [];
  const last: Watch['last'] = [...mark, { ...metrics }];
  // A message that is read again must not be judged by those that followed it.
  if (watch === undefined || paces.length === 0 || mark[1] < watch.last[1])
    return { first: mark, paces: PACES, readings: 0, last };
  const [lastMs, , values] = watch.last;
  const isNew =
    lastMs !== mark[0] || Object.keys(values).some((name) => name in metrics && metrics[name] !== values[name]);
  return { first: watch.first, paces, readings: watch.readings + Number(isNew), last };
}

function keepsPace([fromMs, sinceMs]: Mark, [tsMs, receivedMs]: Mark, rate: number, jitterMs: number): boolean {
  const spanMs = receivedMs - sinceMs;
  // A clock that starts anew at each wake-up shows almost the same time in each reading.
  return rate === 0
    ? Math.abs(tsMs - fromMs) <= Math.min(DRIFT * Math.abs(spanMs), MINUTE_MS)
    : Math.abs((tsMs - fromMs) / rate - spanMs) <= jitterMs + DRIFT * Math.abs(spanMs);
}

function wrongPace({ wrong }: Verdict, mark: Mark): Pace | undefined {
  if (wrong === undefined) return undefined;
  const [tsMs, receivedMs, rate] = wrong;
  if (rate <= 1 && mark[1] - mark[0] <= WRONG_CLOCK_LAG_MS) return undefined;
  return PACES.find((pace) => pace.rate === rate && keepsPace([tsMs, receivedMs], mark, rate, pace.slackMs));
}

/** The zone in which a local time is the present. */
function zoneOf({ localMs, tsMs }: StatedTime, receivedMs: number): Verdict['zone'] {
  const offsetMs = localMs === undefined ? undefined : zoneOffsetMs(localMs, receivedMs, ZONE_ERROR_MS_MAX);
  return offsetMs !== undefined && (localMs as number) - offsetMs === tsMs ? 'site' : offsetMs;
}

function utcMsOf({ localMs, tsMs }: StatedTime, { zone }: Verdict): number {
  return localMs !== undefined && typeof zone === 'number' ? localMs - zone : tsMs;
}

function applyZone([reading, stated]: Timed, verdict: Verdict, receivedMs: number): void {
  const tsMs = utcMsOf(stated, verdict);
  if (tsMs === stated.tsMs || tsMs > receivedMs + READING_LIMITS.futureMsMax) return;
  if (reading.tsMs === undefined) {
    // In the site's zone the time was in the future, which made it an issue and an ordinary field.
    const issues = reading.issues?.filter(({ field }) => field !== stated.key);
    reading.issues = issues?.length ? issues : undefined;
    reading.timeQuality = 'est';
    delete reading.metrics['time'];
  }
  reading.tsMs = tsMs;
}

function useReceiveTime(reading: NormalReading, field: string, { reason }: Pace): void {
  const issue = { field, reason: `comes from a clock that ${reason}, so it was not used as the timestamp` };
  Object.assign(reading, { tsMs: undefined, timeQuality: 'none', isKeyedByTime: false, isCanonical: false });
  reading.issues = [...(reading.issues ?? []), issue];
}
