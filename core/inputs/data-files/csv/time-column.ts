import { DAY_MS, HOUR_MS } from '../../../base/time/units.ts';
import { utcOffsetMs } from '../../../base/time/zones.ts';
import { isTimeZone, zonedToUtcMs } from '../../../protocol/index.ts';
import { type FileOptions, NS_PER_UNIT, type Precision } from '../options.ts';
import type { FileReport } from '../report.ts';
import { type DateCell, type DateOrder, isClock, parseDate, zoneOffsetMs } from './dates.ts';
import type { CsvRecord } from './records.ts';

const NUMBER = /^(-?\d{1,20})(?:[.,](\d+))?(e\+?\d\d?)?$/i;
/** The accepted range of spreadsheet serial dates (days since 1899-12-30): 1982 to 2064. */
const SERIAL = { min: 30_000, max: 60_000, unixEpoch: 25_569 };
/** The smallest number that is read as Unix time (1973); a smaller one is an elapsed time. */
const EPOCH_S_MIN = 1e8;
const FIXED_ZONE = /^(?:UTC|GMT)?[+-](?:0?\d|1[0-4])(?::?[0-5]\d)?$/i;
const NAMED_ZONE =
  /(?<![a-z])(?:Africa|America|Antarctica|Asia|Atlantic|Australia|Canada|Etc|Europe|Indian|Pacific|US)(?:\/[\w+-]+)+/i;
/** 1 January and 1 July 2026. */
const WINTER_AND_SUMMER_MS = [20_454 * DAY_MS, 20_635 * DAY_MS];
const MARKET_ZONES: Record<string, string> = { W: 'Europe/Lisbon', C: 'Europe/Brussels', E: 'Europe/Helsinki' };

type Kind = 'date' | 'epoch' | 'serial' | 'elapsed';

interface Example {
  line: number;
  text: string;
}

export interface TimeOptions extends FileOptions {
  /** The time zone of timestamps without an offset, unless `timeZone` or the heading names one. */
  defaultTimeZone: string;
  /** Whether to accept elapsed times, which count from an unknown start. */
  allowsElapsed?: boolean;
}

/** The unit of a Unix timestamp, by its magnitude. */
export function epochUnit(value: number): Precision {
  if (value < 1e14) return value < 1e11 ? 's' : 'ms';
  return value < 1e17 ? 'us' : 'ns';
}

/** Reads timestamps in two passes: `survey` inspects every cell, `settle` chooses one format, then `read` converts every cell. */
export class TimeColumn {
  readonly #heading: string;
  readonly #headingZone: string;
  readonly #options: TimeOptions;
  readonly #report: FileReport;
  readonly #counts = { date: 0, compact: 0, epoch: 0, serial: 0, elapsed: 0 };
  readonly #fits: Record<DateOrder, number> = { dmy: 0, mdy: 0, ymd: 0 };
  /** The first example of each kind of cell, for error messages. `dmy` and `mdy` are valid in that order only. */
  readonly #first: Partial<Record<'any' | 'ambiguous' | 'dmy' | 'mdy', Example>> = {};
  readonly #lastMs = new Map<string, number>();
  /** Caches whether daylight saving time starts around a day, keyed by days since 1970. */
  readonly #isShortDay = new Map<number, boolean>();
  /** The local times near the start of daylight saving time, for #checkGaps. */
  readonly #nearGaps = new Map<string, Example>();
  /** Caches the previous cell's time zone and its offset. */
  #zone = { text: '', offsetMs: undefined as number | undefined };
  #stepMs = 0;
  /** Whether a series has one row for each time, as a meter's has, so that a tie is the repeated hour. */
  isUnique = false;
  #hasFractions = false;
  /** Positive if the rows mostly run forward in time. */
  #direction = 0;
  #previous: number | undefined;
  #kind: Kind = 'date';
  #order: DateOrder = 'dmy';
  /** Why the zone that the file states cannot be used. That matters only for times without an offset. */
  readonly #doubt: string | undefined;
  #hasLocalDates = false;

  constructor(heading: string, options: TimeOptions, report: FileReport, titles: readonly CsvRecord[] = []) {
    this.#heading = heading;
    const { timeZone = 'UTC' } = options;
    const fixed = FIXED_ZONE.exec(timeZone)?.[0];
    if (fixed === undefined && !isTimeZone(timeZone))
      throw report.error(
        `unknown time zone "${timeZone}"; examples are Europe/Berlin and UTC+01:00`,
        undefined,
        'timeZone',
      );
    // A title may describe the place or the account, so the heading and the option both win over it.
    const title = titles.map(({ cells }) => cells.join(' ')).find((text) => /time ?zone|zeitzone/i.test(text));
    const stated =
      zoneIn(heading, options.defaultTimeZone) ??
      (options.timeZone === undefined ? zoneIn(title ?? '', options.defaultTimeZone) : undefined);
    this.#headingZone = stated?.offset ?? fixed ?? '';
    this.#doubt = options.timeZone === undefined && !options.allowsElapsed ? stated?.doubt : undefined;
    this.#options = { ...options, timeZone: options.timeZone ?? stated?.zone };
    this.#report = report;
  }

  /** Returns a number that orders the cells, or undefined if this one is invalid. */
  survey(text: string, line: number, isEmpty = false): number | undefined {
    this.#first.any ??= { line, text };
    const value = numberOf(text);
    const date = parseDate(text);
    if (value !== undefined) {
      this.#counts[kindOf(value)]++;
      if (date !== undefined) this.#counts.compact++;
      this.#hasFractions ||= !Number.isInteger(value);
    } else if (date !== undefined) this.#surveyDate(date, { line, text });
    else return undefined;
    const position = value ?? this.#positionOf(date as DateCell);
    this.#direction += Math.sign(position - (this.#previous ?? position));
    this.#previous = position;
    if (isEmpty || value !== undefined || date?.zone !== '' || this.#headingZone !== '') return position;
    if (date.localMs.certain !== undefined) this.#surveyLocal(date.localMs.certain, text, line);
    else for (const localMs of Object.values(date.localMs)) this.#surveyLocal(localMs, text, line);
    return position;
  }

  /** Chooses the timestamp format. Throws FILE_INVALID, naming the option that resolves an ambiguity. */
  settle(): void {
    this.#kind = this.#settledKind();
    const isLocal =
      this.#kind === 'serial' || (this.#kind === 'date' && this.#counts.compact > 0) || this.#hasLocalDates;
    if (this.#doubt !== undefined && isLocal)
      throw this.#report.error(
        `${this.#doubt}; set ${this.#report.option('timeZone', 'AREA/CITY')}`,
        undefined,
        'timeZone',
      );
    const { dateFormat, allowsElapsed } = this.#options;
    this.#order = dateFormat === undefined || dateFormat === 'serial' ? this.#provenOrder() : dateFormat;
    if (!allowsElapsed) this.#checkGaps();
  }

  /** Nanoseconds since 1970, or undefined if the cell is invalid. The rows of one `series` are assumed to be in order. */
  read(text: string, series: string): bigint | undefined {
    const value = numberOf(text);
    if (value !== undefined && this.#kind === 'serial') {
      // Round a serial date to milliseconds if it has at least nine decimals, and otherwise to seconds.
      const stepMs = /[.,]\d{9}/.test(text) ? 1 : 1_000;
      const localMs = Math.round(((value - SERIAL.unixEpoch) * DAY_MS) / stepMs) * stepMs;
      return value > 0 && value < 2 * SERIAL.max ? this.#instant(localMs, '', series) : undefined;
    }
    const date = value === undefined || this.#kind === 'date' ? parseDate(text) : undefined;
    const localMs = date?.localMs.certain ?? date?.localMs[this.#order];
    if (date !== undefined && localMs !== undefined)
      return this.#instant(localMs, date.zone, series) + BigInt(date.fractionNs);
    if (value === undefined) return undefined;
    if (this.#kind === 'elapsed') return scaled(text, this.#options.precision ?? elapsedUnit(this.#heading));
    return kindOf(value) === 'epoch' ? scaled(text, epochUnit(value)) : undefined;
  }

  /**
   * The length of an interval, whose `end` is a date or a time of day. Around a change of the clocks, files write the end in either
   * offset, so the shortest reading of a short interval counts.
   */
  lengthMs(start: string, startMs: number, end: string): number | undefined {
    if (this.#kind === 'epoch') return Math.max(0, Number((this.read(end, '') ?? 0n) / NS_PER_UNIT.ms) - startMs);
    const localOf = (text: string): number | undefined =>
      this.#kind === 'serial'
        ? Math.round(((numberOf(text) ?? 0) - SERIAL.unixEpoch) * 86_400) * 1_000
        : this.localMs(text);
    const clock = end.includes(':') && isClock(end) ? parseDate(`1970-01-01 ${end}`) : undefined;
    const [fromMs, toMs] = [localOf(start), clock?.localMs.certain ?? localOf(end)];
    if (fromMs === undefined || toMs === undefined) return undefined;
    const zone = (clock ?? parseDate(end))?.zone || (parseDate(start)?.zone ?? '');
    const ends = clock ? [0, DAY_MS].map((ms) => fromMs - (fromMs % DAY_MS) + toMs + ms) : [toMs];
    for (const ms of ends) {
      const lengths = [ms - fromMs, ...this.instantsMs(ms, zone).map((each) => each - startMs)].filter(
        (each) => each > 0,
      );
      if (lengths.length > 0) return ms - fromMs > 2 * HOUR_MS ? (lengths[1] ?? lengths[0]) : Math.min(...lengths);
    }
    // A row from a date to the same date covers that day, which has at least 23 hours.
    return fromMs === toMs && !end.includes(':') ? DAY_MS - HOUR_MS : undefined;
  }

  isMidnight(timeMs: number): boolean {
    const zone = this.#options.timeZone ?? this.#options.defaultTimeZone;
    return (timeMs + (this.#offsetMs(this.#headingZone) ?? utcOffsetMs(zone, timeMs))) % DAY_MS === 0;
  }

  /** A date's local time, as ms since 1970; undefined if the cell is no date. */
  localMs(text: string): number | undefined {
    if (this.#kind === 'serial') return /^\d{5}$/.test(text) ? (Number(text) - SERIAL.unixEpoch) * DAY_MS : undefined;
    const localMs = parseDate(text)?.localMs;
    return localMs?.certain ?? localMs?.[this.#order];
  }

  /**
   * The Unix times of a local time: none if daylight saving skips it, and two if it repeats it. `zone` is the time zone written in the
   * date's cell, or empty if there is none.
   */
  instantsMs(localMs: number, zone: string): number[] {
    const offsetMs = this.#offsetMs(zone || this.#headingZone);
    if (offsetMs !== undefined) return [localMs - offsetMs];
    this.#warnOfDefaultZone();
    return this.#zonedInstantsMs(localMs);
  }

  /**
   * Whether a time lies in the hour that daylight saving repeats. `position` is the sort key that `survey` returned for the time's cell.
   */
  isRepeatedHour(position: number): boolean {
    const localMs = kindOf(position) === 'serial' ? (position - SERIAL.unixEpoch) * DAY_MS : position;
    const isLocal = this.#headingZone === '' && this.#counts.epoch + this.#counts.elapsed === 0;
    return isLocal && this.#zonedInstantsMs(Math.round(localMs)).length > 1;
  }

  #zonedInstantsMs(localMs: number): number[] {
    const zone = this.#options.timeZone ?? this.#options.defaultTimeZone;
    const instants = new Set([-DAY_MS, DAY_MS].map((awayMs) => localMs - utcOffsetMs(zone, localMs + awayMs)));
    return [...instants].filter((timeMs) => timeMs + utcOffsetMs(zone, timeMs) === localMs);
  }

  #warnOfDefaultZone(): void {
    const { timeZone, defaultTimeZone, allowsElapsed } = this.#options;
    if (timeZone !== undefined || allowsElapsed) return;
    const option = this.#report.option('timeZone', 'AREA/CITY');
    this.#report.warn(`timestamps without an offset were read as ${defaultTimeZone}; ${option} overrides this`);
  }

  #surveyDate({ localMs, zone }: DateCell, example: Example): void {
    this.#counts.date++;
    this.#hasLocalDates ||= zone === '';
    if (zone !== '' && this.#offsetMs(zone) === undefined && this.#options.timeZone === undefined) {
      const option = this.#report.option('timeZone', 'AREA/CITY');
      throw this.#report.error(
        `the time zone in "${example.text}" is unknown or ambiguous; set ${option}`,
        example.line,
        'timeZone',
      );
    }
    if (localMs.certain !== undefined) return;
    for (const order of Object.keys(localMs)) this.#fits[order as DateOrder]++;
    if (this.#first.ambiguous === undefined && new Set(Object.values(localMs)).size > 1)
      this.#first.ambiguous = example;
    if ('dmy' in localMs !== 'mdy' in localMs) this.#first['dmy' in localMs ? 'dmy' : 'mdy'] ??= example;
  }

  #positionOf({ localMs, fractionNs, zone }: DateCell): number {
    const { dateFormat } = this.#options;
    const likely = this.#fits.mdy > this.#fits.dmy ? localMs.mdy : localMs.dmy;
    const chosen = dateFormat === undefined || dateFormat === 'serial' ? likely : localMs[dateFormat];
    const ms = localMs.certain ?? chosen ?? localMs.mdy ?? localMs.dmy ?? (localMs.ymd as number);
    return ms + fractionNs / 1e6 - (zone === '' ? 0 : (this.#offsetMs(zone) ?? 0));
  }

  #utcMs(localMs: number): number {
    return zonedToUtcMs(localMs, this.#options.timeZone ?? this.#options.defaultTimeZone);
  }

  #surveyLocal(localMs: number, text: string, line: number): void {
    const day = Math.floor(localMs / DAY_MS);
    const isShort = this.#isShortDay.getOrInsertComputed(
      day,
      () => this.#utcMs((day + 1) * DAY_MS + HOUR_MS) - this.#utcMs(day * DAY_MS - HOUR_MS) < DAY_MS + 2 * HOUR_MS,
    );
    if (isShort && !this.#nearGaps.has(text)) this.#nearGaps.set(text, { line, text });
  }

  /**
   * Throws if a row's local time does not exist (daylight saving skips it) and shifting it an hour later would collide with other
   * rows.
   */
  #checkGaps(): void {
    const times = [...this.#nearGaps.values()].map((example) => {
      const { localMs } = parseDate(example.text) as DateCell;
      return { ...example, ms: localMs.certain ?? localMs[this.#order] ?? 0 };
    });
    const isSkipped = (ms: number): boolean =>
      [HOUR_MS, HOUR_MS / 2].some((gap) => this.#utcMs(ms + gap) === this.#utcMs(ms));
    const skipped = times.filter(({ ms }) => isSkipped(ms));
    const latest = new Map<number, number>();
    for (const { ms } of skipped)
      latest.set(Math.floor(ms / DAY_MS), Math.max(ms, latest.get(Math.floor(ms / DAY_MS)) ?? 0));
    const zone = this.#options.timeZone ?? this.#options.defaultTimeZone;
    // A logger on standard time fills the skipped hour like the next one. A utility may merely call 03:00 02:00.
    const isStray = (ms: number): boolean => ms % HOUR_MS === 0 && times.some((each) => each.ms === ms + 1.5 * HOUR_MS);
    for (const [day, ms] of latest) if (isStray(ms)) latest.delete(day);
    for (const { ms } of times) {
      const skippedMs = latest.get(Math.floor(ms / DAY_MS));
      if (skippedMs === undefined || ms <= skippedMs || this.#utcMs(ms) > this.#utcMs(skippedMs)) continue;
      const { text, line } = skipped.find((each) => skippedMs - each.ms < HOUR_MS && each.ms <= skippedMs) as Example;
      const minutes = (skippedMs - this.#utcMs(skippedMs)) / 60_000;
      const parts = [minutes / 60, minutes % 60].map((part) => String(Math.trunc(Math.abs(part))).padStart(2, '0'));
      const offset = `${minutes < 0 ? '-' : '+'}${parts.join(':')}`;
      const option = this.#report.option('timeZone', `UTC${offset}`);
      throw this.#report.error(
        `"${text}" did not exist in ${zone}; if the logger stays on standard time, set ${option}`,
        line,
        'timeZone',
      );
    }
    for (const { line, text } of skipped)
      this.#report.warn(`this time did not exist in ${zone}, and was read as standard time`, line, text);
  }

  #settledKind(): Kind {
    const report = this.#report;
    const { precision, dateFormat, allowsElapsed } = this.#options;
    const { date, compact, epoch, serial, elapsed } = this.#counts;
    const { text = '', line } = this.#first.any ?? {};
    const numbers = epoch + serial + elapsed;
    if (date + numbers === 0)
      throw report.error(`"${text}" is not a valid timestamp, such as 2026-03-01 10:00:00`, line);
    if (dateFormat === 'serial') return 'serial';
    if (date > numbers) return 'date';
    if (precision !== undefined) return 'elapsed';
    const assume = (kind: Kind, meaning: string, option = report.option('precision', 's')): Kind => {
      report.warn(`timestamps such as ${text} were read as ${meaning}; ${option} overrides this`);
      return kind;
    };
    if (compact > 0.9 * numbers) return assume('date', 'year, month, day and time');
    if (epoch > 0 && elapsedUnit(this.#heading) === 's') return 'epoch';
    if (epoch === numbers) return 'epoch';
    if (serial === numbers && (this.#hasFractions || /dat|day/i.test(this.#heading)))
      return assume('serial', 'spreadsheet dates');
    const asSerial = report.option('dateFormat', 'serial');
    if (allowsElapsed) return serial === numbers ? assume('elapsed', 'elapsed time', asSerial) : 'elapsed';
    throw report.error(
      `"${text}" is not a date; set ${asSerial} for spreadsheet dates, or ${report.option('precision', 'UNIT')} for time since 1970`,
      line,
      'dateFormat',
      'precision',
    );
  }

  #provenOrder(): DateOrder {
    const report = this.#report;
    const { ambiguous, dmy, mdy } = this.#first;
    const most = Math.max(...Object.values(this.#fits));
    const orders = (['dmy', 'mdy', 'ymd'] as const).filter((order) => this.#fits[order] === most);
    if (dmy !== undefined && mdy !== undefined) {
      throw report.error(
        `"${dmy.text}" has the day first, but "${mdy.text}" in line ${mdy.line} has the month first; set ${report.option('dateFormat', 'dmy', 'mdy')}`,
        dmy.line,
        'dateFormat',
      );
    }
    // Dotted dates such as 01.03.2026 are not ambiguous, because the locales that write them put the day first.
    if (orders.length === 1 || ambiguous === undefined || /^\d+\. ?\d+\. ?\d{4}/.test(ambiguous.text))
      return orders[0] as DateOrder;
    const stated = /dd?\W(?:mm?)\Wyy/i.test(this.#heading)
      ? 'dmy'
      : /mm?\Wdd?\Wyy/i.test(this.#heading)
        ? 'mdy'
        : 'ymd';
    if (orders.includes(stated) && /yy\W|\Wyy/i.test(this.#heading)) return stated;
    throw report.error(
      `the date "${ambiguous.text}" is ambiguous; set ${report.option('dateFormat', ...orders)}`,
      ambiguous.line,
      'dateFormat',
    );
  }

  #offsetMs(zone: string): number | undefined {
    if (zone !== this.#zone.text) this.#zone = { text: zone, offsetMs: zoneOffsetMs(zone) };
    return this.#zone.offsetMs;
  }

  #instant(localMs: number, zone: string, series: string): bigint {
    const offsetMs = this.#offsetMs(zone || this.#headingZone);
    return BigInt(offsetMs === undefined ? this.#fromLocal(localMs, series) : localMs - offsetMs) * NS_PER_UNIT.ms;
  }

  /** Converts a local time to Unix ms. The row order resolves the hour that occurs twice when daylight saving ends. */
  #fromLocal(localMs: number, series: string): number {
    const { timeZone, defaultTimeZone } = this.#options;
    if (this.#lastMs.size === 0) this.#warnOfDefaultZone();
    const sign = this.#direction < 0 ? -1 : 1;
    const near = (days: number): number => zonedToUtcMs(localMs, timeZone ?? defaultTimeZone, localMs + days * DAY_MS);
    const first = near(-sign);
    const lastMs = this.#lastMs.get(series);
    if (this.isUnique && lastMs === first) return near(sign);
    // Time running backward marks the second pass of the repeated hour. An equal timestamp does so only in hourly or coarser
    // data.
    const isPassed =
      lastMs !== undefined && (sign * (lastMs - first) > 0 || (lastMs === first && this.#stepMs >= DAY_MS / 24));
    const instantMs = isPassed ? near(sign) : first;
    this.#stepMs = Math.abs(instantMs - (lastMs ?? instantMs));
    this.#lastMs.set(series, instantMs);
    return instantMs;
  }
}

function numberOf(text: string): number | undefined {
  const value = NUMBER.test(text) ? Number(text.replace(',', '.')) : Number.NaN;
  return Math.abs(value) < 2 ** 63 ? value : undefined;
}

function kindOf(value: number): Exclude<Kind, 'date'> {
  if (value >= EPOCH_S_MIN) return 'epoch';
  return value >= SERIAL.min && value <= SERIAL.max ? 'serial' : 'elapsed';
}

function elapsedUnit(heading: string): Precision {
  const names = {
    ms: /\b(ms|milli\w+)\b/i,
    us: /\b(us|micro\w+)\b|[µμ]s/i,
    m: /\bmin(utes?)?\b/i,
    h: /\b(h|hours?)\b/i,
  };
  return (['ms', 'us', 'm', 'h'] as const).find((unit) => names[unit].test(heading.replaceAll('_', ' '))) ?? 's';
}

/** Converts a numeric timestamp to nanoseconds with bigint arithmetic, since a double would lose digits. */
function scaled(text: string, unit: Precision): bigint {
  if (/^\d+$/.test(text)) return BigInt(text) * NS_PER_UNIT[unit];
  const [, whole, fraction = '', exponent = 'e0'] = NUMBER.exec(text) ?? [];
  return (
    (BigInt(`${whole}${fraction}`) * NS_PER_UNIT[unit] * 10n ** BigInt(exponent.slice(1))) /
    10n ** BigInt(fraction.length)
  );
}

/** The zone or the fixed offset that a heading or title states, or why it is unusable. Undefined if it states none. */
function zoneIn(text: string, siteZone: string): { zone?: string; offset?: string; doubt?: string } | undefined {
  const named = NAMED_ZONE.exec(text)?.[0];
  if (named !== undefined)
    return isTimeZone(named) ? { zone: named } : { doubt: `the time zone "${named}" is unknown` };
  // Power exchanges head their local times `CET/CEST`.
  const market = MARKET_ZONES[/\b([CEW])ET\/\1EST\b/.exec(text)?.[1] ?? ''];
  // Windows names a zone with daylight saving by its standard offset and its cities, as in `(UTC+01:00) Amsterdam, Berlin`.
  const standard = /zone\W*\(((?:UTC|GMT)(?:[+-][\d:]+)?)\) (?!Coordinated)\p{L}/iu.exec(text)?.[1];
  // `(CEST)` is a fixed offset, but `(CET)` often means local time.
  const offset = /(?:UTC|GMT) ?(?:[+-]\d\d?(?::?\d\d)?)?|(?<=[([])(?:[ECMP]DT|CEST|MESZ)(?=[)\]])/i.exec(text)?.[0];
  if (offset !== undefined && standard === undefined) return { offset: offset.trim() };
  if (market !== undefined) return { zone: market };
  // Any other abbreviation may mean standard time or local time, so it is accepted only as a name for the site's own zone.
  const short = standard ?? /\b(?:[A-Z]{1,2}[SD]T|[CEW]ET|MEZ|[ECMP]T)\b/.exec(text)?.[0];
  const offsetMs = short === undefined ? undefined : zoneOffsetMs(short.replace(/^(.)T$/, '$1ST'));
  if (offsetMs === undefined) return undefined;
  const isOwn = WINTER_AND_SUMMER_MS.some((timeMs) => utcOffsetMs(siteZone, timeMs) === offsetMs);
  return isOwn ? {} : { doubt: `the times are in ${short}, which is ambiguous` };
}
