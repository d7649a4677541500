import { shellQuote } from '../../../base/command/shell-quote.ts';
import { converterOf, standardUnit } from '../../../protocol/index.ts';
import { isQuantity, recognize } from '../quantities.ts';
import type { FileReport } from '../report.ts';
import type { Columns } from './columns.ts';
import { isClock, parseDate } from './dates.ts';
import { keyOf } from './headings.ts';
import type { Layout } from './layout.ts';
import { isUnit, parseNumber, rescale } from './numbers.ts';
import type { CsvRecord } from './records.ts';
import { Sections } from './sections.ts';
import { parseCell } from './value-column.ts';

// Decides whether a column of labels identifies series (hall, freezer) or is a state of one series (heat, off). Its heading may
// say which. Otherwise it identifies series if rows with different labels share a timestamp, or if time restarts with each label.
// The column is ambiguous (`suspect`) if time or value jumps where one label gives way to the next, or if labels alternate and each has its
// own range of values. The import then fails and asks the user. Any other label that is not a known state gets a warning.

const ID =
  /^(?:(?:sensor|device|logger|probe|node|station|meter|inverter|channel|serial|mac|ean|host|client|ger[aä]te?|z[aä]hler|f[uü]hler|kanal|capteur|sonde?a?|compteur|dispositivo|contador)(?:id|name|no|nr|number|nummer|address|code)?|deveui|mpan|nmi|seriennummer|id|name|nom|nombre|topic|tags)$/;
const PLACE = /^(?:room|location|place|site|building|raum|standort|ort|pi[eè]ce|lieu|sala|ubicaci[oó]n)(?:id|name)?$/;
const METRIC =
  /^(?:register|obis(?:code)?|entity(?:id)?|metric|measurement|quantity|parameter|variable|series|messgr(?:ö|oe)(?:ß|ss)e|grandeur|magnitud)(?:name)?$/;
/** Headings of columns that name the metric, but only if the rows show that the column separates series. */
const KIND = /(?:type?|kind|key|phase|direction|richtung|tarif+|stat|statistic|field|property)$/;
const STATE =
  /stat(?:e|us)|mode(?!l)|action|note|comment|dir|cond|weather|quality|flag|alarm|event|trend|tarif|timezone|^tz|dst|offset/;
const STATE_WORD =
  /^(?:on|off|true|false|yes|no|open|closed?|ok|error|idle|heat(?:ing)?|cool(?:ing)?|running|stopped|actual|estimated|an|aus|ein)$/i;
/** Headings of columns such as a weekday or a firmware version, where a new value does not mean that another sensor's rows begin. */
const SUCCESSIVE =
  /batt|setpoint|target|soll|estimat|read(?:ing)?type|^rate|day|week|month|year|hour|season|stage|batch|version|firmware|wochentag|woche|monat|jahr|jour|mois|^doy$/;
const CODE = /^\d+[A-Z]?$/;
const MONEY = /^[-(]?(?:\p{Sc} ?-?[\d.,]+|[\d., ]+\p{Sc})\)?$/u;
const CONVERTED = ['temperature', 'pressure', 'wind_speed', 'rain'];
const LABELS_MAX = 100_000;
/** In a file with fewer rows, a label can identify a series even if it occurs only once. */
const FEW_ROWS = 20;
/** If values jump this many times more than usual when the label changes, the labels are probably different sensors. */
const JUMP_FACTOR = 10;
/** A change of label looks like one continuing series if time and value move at most this many times their mean change between rows. */
const SEAMLESS_FACTOR = 4;

type Steps = [backward: number, tied: number, forward: number];

/** A text or integer column that may identify series, with statistics on how its value (the label) changes between rows. */
class Candidate {
  readonly at: number;
  readonly key: string;
  readonly isText: boolean;
  readonly labels = new Set<string>();
  /** The last measured value before each change of label, keyed by series and the previous label. */
  readonly values = new Map<string, string>();
  /** The most distinct labels to track. An integer column with more holds readings, and tracking it would slow the import. */
  readonly labelsMax: number;
  /** Counts label changes by whether the timestamp went backward, stayed equal or went forward. */
  readonly switches: Steps = [0, 0, 0];
  /**
   * Counts returns to an earlier label, and sums the value's change from the previous row (`across`) and from that label's last
   * row (`within`).
   */
  readonly returns = { count: 0, across: 0, within: 0 };
  /** The sum of the absolute changes in value at each change of label. */
  jumps = 0;
  /** The sum of the time gaps between successive rows that have different values (labels) in this column. */
  pauses = 0;

  constructor(at: number, heading: string, isText: boolean) {
    this.at = at;
    this.key = keyOf(heading);
    this.isText = isText;
    this.labelsMax = isText || ID.test(this.key) ? LABELS_MAX : 12;
  }
}

/** Detects rows of several series that `columns` would merge into one, and finds the column that separates them. */
export class SeriesFinder {
  readonly sections: Sections;
  readonly #headings: readonly string[];
  readonly #columns: Columns;
  readonly #isRepeatedHour: (time: number) => boolean;
  readonly #candidates: Candidate[];
  /** The index of the numeric column whose values are compared between rows, to see whether they come from one sensor. */
  readonly #probe: number;
  readonly #last = new Map<string, { cells: readonly string[]; time: number; opening: readonly string[] }>();
  readonly #steps: Steps = [0, 0, 0];
  /** Summed changes in value: between rows with equal timestamps (`tied`), and between the first rows of successive timestamps. */
  readonly #distance = { tied: 0, apart: 0 };
  /** The sum of the absolute changes in value between successive rows. */
  #travel = 0;
  /** The sum of the time gaps between successive rows. */
  #elapsed = 0;
  /** The values of title rows above the data, such as `Sensor: fridge`, by key. */
  readonly #titles = new Map<string, Set<string>>();
  #otherTitle: { line: number; text: string } | undefined;

  constructor({ headings, sample, titles = [] }: Layout, columns: Columns, isRepeatedHour: (time: number) => boolean) {
    this.#headings = headings;
    this.#columns = columns;
    this.#isRepeatedHour = isRepeatedHour;
    this.sections = new Sections(isRepeatedHour);
    for (const title of titles) this.surveyTitle(title);
    const used = [columns.time, columns.device, columns.metric, columns.dropped].flat();
    const free = [...headings.keys()].filter((at) => !used.includes(at));
    const cellsOf = (at: number): string[] =>
      sample.flatMap(({ cells }) => cells[at] || []).filter((cell) => parseCell(cell) !== null);
    const numeric = free.filter((at) => cellsOf(at).filter(parseNumber).length * 2 > cellsOf(at).length);
    this.#probe =
      numeric.find((at) => at === columns.value) ??
      numeric.find((at) => recognize(headings[at] ?? '')) ??
      numeric.find((at) => cellsOf(at).some((cell) => /^-?\d+[.,]\d+$/.test(cell))) ??
      numeric.findLast((at) => !ID.test(keyOf(headings[at] ?? ''))) ??
      headings.length;
    this.#candidates = free.flatMap((at) => {
      const [cells, heading = '', isText] = [cellsOf(at), headings[at], !numeric.includes(at)];
      const isNamed = ID.test(keyOf(heading));
      const isCode = cells.every((cell) => CODE.test(cell)) && (isNamed || new Set(cells).size * 2 <= cells.length);
      const isLabel = isText
        ? !cells.some((cell) => isClock(cell) || parseDate(cell) || MONEY.test(cell))
        : isCode && !recognize(heading);
      const isValue = at === this.#probe || at === columns.value;
      return isLabel && !isValue && cells.length > 0 ? new Candidate(at, heading, isText) : [];
    });
  }

  /** Inspects a row without a timestamp, which may name the sensor of the rows below it. */
  surveyTitle({ cells, line }: CsvRecord): void {
    const text = cells.join(': ').slice(0, 200);
    const [, name = '', value = ''] = /^(.+?)[:=][:\s]*(.+)/.exec(text) ?? /^\W*(\S+) (\S+)$/.exec(text) ?? [];
    const key = keyOf(name);
    if (!(ID.test(key) || PLACE.test(key)) || name === this.#headings[0]) return;
    if (this.#last.size === 0) this.#titles.getOrInsertComputed(key, () => new Set<string>()).add(value);
    else if (this.#titles.get(key)?.has(value) === false) this.#otherTitle ??= { line, text };
  }

  /** Adds a row to the statistics. `time` is only compared, so any unit works. */
  survey({ cells, line }: CsvRecord, series: string, time: number): void {
    if (this.#last.size <= 1) this.sections.survey(time, numberIn(cells[this.#probe]), line);
    const last = this.#last.get(series);
    if (last === undefined) return void this.#last.set(series, { cells, time, opening: cells });
    const step = (Math.sign(time - last.time) + 1) as 0 | 1 | 2;
    if (step === 1 && this.#steps[1] < 2 && this.#isRepeatedHour(time)) return;
    this.#steps[step]++;
    const jump = distance(cells[this.#probe], last.cells[this.#probe]);
    const pause = Math.abs(time - last.time);
    this.#travel += jump;
    this.#elapsed += pause;
    if (step === 1) this.#distance.tied += jump;
    else {
      if (this.#steps[1] > 0) this.#distance.apart += distance(cells[this.#probe], last.opening[this.#probe]);
      last.opening = cells;
    }
    for (const candidate of this.#candidates) {
      const { at, labels, labelsMax, values, switches, returns } = candidate;
      const from = last.cells[at];
      const to = cells[at];
      if (from === to || !from || !to || labels.size > labelsMax || values.size > LABELS_MAX) continue;
      switches[step]++;
      candidate.jumps += jump;
      candidate.pauses += pause;
      labels.add(from).add(to);
      const earlier = values.set(`${series}\n${from}`, last.cells[this.#probe] ?? '').get(`${series}\n${to}`);
      if (earlier === undefined) continue;
      returns.count++;
      returns.across += jump;
      returns.within += distance(cells[this.#probe], earlier);
    }
    last.cells = cells;
    last.time = time;
  }

  /** Returns the columns with one more device or metric column; undefined if no candidate certainly identifies series. */
  split(): Columns | undefined {
    const sure = this.#candidates.filter((candidate) => this.#verdict(candidate) === 'sure');
    const rank = ({ at, isText }: Candidate): number => (at === this.#columns.unit ? 0 : isText ? 2 : 1);
    const [found] = sure.sort((a, b) => rank(b) - rank(a));
    const columns = this.#columns;
    const { device, metric, unit, value } = columns;
    if (found === undefined) {
      // In a file with the columns time,sensor,value,unit, use the unit as the metric, since nothing else names it.
      const isByUnit = columns.isSplit && metric.length === 0 && unit !== undefined && value !== undefined;
      return isByUnit ? { ...columns, metric: [unit] } : undefined;
    }
    const { at, key, labels } = found;
    const isMetric = [...labels].every(isQuantity) || at === this.#columns.unit || METRIC.test(key) || KIND.test(key);
    if (!isMetric) return { ...columns, device: [...device, at], isSplit: true };
    return { ...columns, metric: [...metric, at] };
  }

  /** Throws FILE_INVALID if the rows may still be of several series. */
  check(report: FileReport): void {
    const advice = (column: string): string =>
      `set ${report.option('deviceColumn', column)} to separate them, or ${report.option('oneSeries')} if they are one`;
    for (const candidate of this.#candidates) {
      if (new Set([...candidate.labels].map((label) => label.normalize())).size < 2) continue;
      const verdict = this.#verdict(candidate);
      const names = [...this.#columns.device, candidate.at].map((at) => this.#headings[at]);
      const column = `column "${names.at(-1)}" (${[...candidate.labels].slice(0, 3).join(', ')})`;
      // A shell expands some characters within double quotes.
      const value = /["$`\\!]/.test(`${names}`) ? shellQuote(`${names}`) : `"${names}"`;
      if (verdict === 'suspect')
        throw report.error(
          `${column} seems to name several series; ${advice(value)}`,
          undefined,
          'deviceColumn',
          'oneSeries',
        );
      if (verdict === 'possible') report.warn(`${column} was read as a state, but may name series; ${advice(value)}`);
    }
    if (this.#last.size === 1 && this.#otherTitle !== undefined) {
      const { text, line } = this.#otherTitle;
      throw report.error(
        `"${text}" seems to start another sensor; put each in its own file, else set ${report.option('oneSeries')}`,
        line,
        'oneSeries',
      );
    }
    if (this.#last.size === 1) this.sections.check(report);
    // Reject repeated timestamps only if their values jump: a logger that samples faster than its timestamps repeats them too.
    const [backward, tied, forward] = this.#steps;
    const isJumpy = this.#distance.tied / tied > (2 * this.#distance.apart) / (backward + forward);
    if (tied > 1 && tied * 3 >= backward + forward && isJumpy)
      throw report.error(`${tied} rows repeat a timestamp with other values, as several series do; ${advice('NAME')}`);
  }

  #verdict(candidate: Candidate): 'sure' | 'suspect' | 'possible' | undefined {
    const { at, key, isText, labels, labelsMax, switches, returns, jumps, pauses } = candidate;
    const [backward, tied, forward] = this.#steps;
    const [steps, changes, all] = [
      backward + tied + forward,
      switches[0] + switches[1] + switches[2],
      [...labels].map(standardUnit),
    ];
    if (changes === 0 || labels.size > labelsMax) return undefined;
    if (at === this.#columns.unit && all.every(isUnit)) {
      const isScaled = all.every((unit) => rescale(1, unit, all[0] ?? ''));
      return isScaled || CONVERTED.some((name) => all.every((unit) => converterOf(name, unit))) ? undefined : 'sure';
    }
    if (this.#columns.value !== undefined && !STATE.test(key) && all.every(isQuantity)) return 'sure';
    const recurs = labels.size * 2 <= steps + this.#last.size;
    if (!recurs && (!isText || steps >= FEW_ROWS || key === 'id')) return undefined;
    const isNamed = ID.test(key) || METRIC.test(key) || (isText && PLACE.test(key));
    // Do not rely on the heading alone if there is already a device column (a device may move or be renamed), or if the column's
    // integers may be measurements.
    const isDetail = this.#columns.device.length > 0 && !METRIC.test(key) && !/sensor|probe|channel|meter/.test(key);
    if (isNamed && !isDetail && (isText || /id$|n[or]$|number|serial|channel/.test(key))) return 'sure';
    const isState = !isNamed && (STATE.test(key) || all.some((label) => STATE_WORD.test(label)));
    // Whether values change less within one label than across labels. Integer labels must also show some change, or a column of
    // raw readings beside their converted values would pass.
    const isSmooth = returns.within < returns.across / 2 && (isText || (returns.within > 0 && labels.size <= FEW_ROWS));
    const shares = switches[1] * 10 >= steps && switches[1] >= tied * (isNamed || isSmooth ? 0.1 : 0.95);
    const against = forward - switches[2] >= backward - switches[0] ? 0 : 2;
    const restarts = switches[against] * 3 >= changes && this.#steps[against] - switches[against] <= steps / 10;
    if (shares || (restarts && recurs && (!isState || /^(?:flow)?direction$/.test(key))))
      return isText || isNamed ? 'sure' : 'suspect';
    if (!recurs || (isState && (STATE.test(key) || all.every((label) => STATE_WORD.test(label))))) return undefined;
    const fallback = isText ? 'possible' : undefined;
    if (isState) return fallback;
    const alternates = changes >= 0.9 * steps && returns.count > 0 && returns.within <= returns.across;
    const follows = returns.count === 0 && !SUCCESSIVE.test(key);
    if (isNamed && (isSmooth || (alternates && labels.size <= FEW_ROWS))) return 'sure';
    const exceeds = (atChanges: number, total: number, factor: number): boolean =>
      atChanges / changes > (factor * (total - atChanges)) / (steps - changes);
    const isJumpy = exceeds(jumps, this.#travel, JUMP_FACTOR);
    const isSeamless =
      steps >= FEW_ROWS &&
      !exceeds(jumps, this.#travel, SEAMLESS_FACTOR) &&
      !exceeds(pauses, this.#elapsed, SEAMLESS_FACTOR);
    // Integers under a heading such as `meter` may be readings rather than ids, so they only cause a warning (`possible`). The import fails
    // (`suspect`) if they look like ids: the data is not continuous where the integer changes, or they include 1, a typical first id.
    if (isNamed && follows && !isDetail) return isSeamless && !labels.has('1') ? 'possible' : 'suspect';
    if (isNamed) return fallback;
    // An integer column may hold sensor ids (`suspect`) if the readings jump where the integer changes. That rule is skipped if the column
    // contains 0, since it is then more likely a switch state or a fan speed.
    if (!isText)
      return (alternates && isSmooth) || (follows && isJumpy && this.#travel > jumps && !labels.has('0'))
        ? 'suspect'
        : undefined;
    if (!alternates && !(isSmooth && changes * 8 >= steps))
      return follows && (isJumpy || !(isDetail || isSeamless)) ? 'suspect' : fallback;
    return KIND.test(key) ? 'sure' : 'suspect';
  }
}

function numberIn(cell = ''): number {
  return Number.parseFloat(cell.replace(',', '.'));
}

function distance(a = '', b = ''): number {
  return Math.abs(numberIn(a) - numberIn(b)) || 0;
}
