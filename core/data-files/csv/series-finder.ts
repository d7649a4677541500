import { recognize } from '../quantities.ts';
import type { FileReport } from '../report.ts';
import type { Columns } from './columns.ts';
import { isClock, parseDate } from './dates.ts';
import { keyOf } from './headings.ts';
import type { Layout } from './layout.ts';
import { isUnit, parseNumber, rescale } from './numbers.ts';

// A column of labels either identifies a series (hall, freezer) or is a state of one series (heat, off). Its heading may
// say which. Otherwise it identifies series if rows with different labels share a timestamp, or if time starts again
// with each label. Labels that take turns, each with its own run of values, are suspect, and the user decides.

const ID =
  /^(?:(?:sensor|device|logger|probe|node|station|meter|inverter|channel|serial|mac|ean|host|client|ger[aä]te?|z[aä]hler|f[uü]hler|kanal|capteur|sonde?a?|compteur|dispositivo|contador)(?:id|name|no|nr|number|nummer|address|code)?|deveui|seriennummer|id|name|nom|nombre|topic|tags)$/;
const PLACE = /^(?:room|location|place|site|building|raum|standort|ort|pi[eè]ce|lieu|sala|ubicaci[oó]n)(?:id|name)?$/;
const METRIC =
  /^(?:register|obis(?:code)?|entity(?:id)?|metric|measurement|quantity|parameter|variable|series|messgr(?:ö|oe)(?:ß|ss)e|grandeur|magnitud)(?:name)?$/;
/** These name metrics only if the rows show it. */
const KIND = /(?:type?|kind|key|phase|direction|richtung|tarif+|stat|statistic|field|property)$/;
const STATE =
  /stat(?:e|us)|mode|action|note|comment|dir|cond|weather|quality|flag|alarm|event|trend|tarif|timezone|^tz|dst|offset/;
const STATE_WORD =
  /^(?:on|off|true|false|yes|no|open|closed?|ok|error|idle|heat(?:ing)?|cool(?:ing)?|running|stopped|an|aus|ein)$/i;
const INTEGER = /^\d+$/;
const LABELS_MAX = 100_000;
/** In a file this short, a label need not recur. */
const FEW_ROWS = 20;

interface Candidate {
  at: number;
  isText: boolean;
  /** The last value under each label that was left, by series and label. */
  values: Map<string, number>;
  labels: Set<string>;
  /** Changes of label: all, and those within one timestamp, forward and backward in time, and to an earlier label. */
  switches: number;
  byStep: [backward: number, tied: number, forward: number];
  returns: number;
  /** At the returns, the distance of the value from the previous row's, and from the label's own last one. */
  across: number;
  within: number;
}

/** Looks for a column that splits what `columns` takes for one series. */
export class SeriesFinder {
  readonly #headings: readonly string[];
  readonly #columns: Columns;
  readonly #candidates: Candidate[];
  /** The column whose values show whether rows continue each other. */
  readonly #probe: number | undefined;
  readonly #last = new Map<string, { cells: readonly string[]; time: number; value: number; opening: number }>();
  readonly #steps: Candidate['byStep'] = [0, 0, 0];
  /** Distances between values at one timestamp, and between the first values of successive timestamps. */
  readonly #distance = { tied: 0, apart: 0 };

  constructor({ headings, sample }: Layout, columns: Columns) {
    this.#headings = headings;
    this.#columns = columns;
    const used = [columns.time, columns.device, columns.metric, columns.dropped].flat();
    const free = [...headings.keys()].filter((at) => !used.includes(at));
    const cellsOf = (at: number): string[] => sample.flatMap(({ cells }) => cells[at] || []);
    const numeric = free.filter((at) => cellsOf(at).some(parseNumber));
    this.#probe =
      numeric.find((at) => at === columns.value) ??
      numeric.find((at) => recognize(headings[at] ?? '')) ??
      numeric.find((at) => cellsOf(at).some((cell) => /^-?\d+[.,]\d+$/.test(cell))) ??
      numeric.findLast((at) => !ID.test(keyOf(headings[at] ?? '')));
    this.#candidates = free.flatMap((at) => {
      const cells = cellsOf(at);
      const isNamed = ID.test(keyOf(headings[at] ?? ''));
      const isText = !cells.every(parseNumber) && (isNamed || !numeric.includes(at));
      const isCode = cells.every((cell) => INTEGER.test(cell)) && (isNamed || new Set(cells).size * 2 <= cells.length);
      const isTime = !isNamed && cells.some((cell) => isClock(cell) || parseDate(cell));
      const isValue =
        at === this.#probe || at === columns.value || (!isText && (!isCode || recognize(headings[at] ?? '')));
      if (isValue || isTime || cells.length === 0) return [];
      return {
        at,
        isText,
        values: new Map(),
        labels: new Set<string>(),
        switches: 0,
        byStep: [0, 0, 0],
        returns: 0,
        across: 0,
        within: 0,
      };
    });
  }

  /** `time` is in any unit. */
  survey(cells: readonly string[], series: string, time: number): void {
    const last = this.#last.get(series);
    const value = (this.#probe === undefined ? 0 : Number.parseFloat(cells[this.#probe]?.replace(',', '.') ?? '')) || 0;
    if (last === undefined) return void this.#last.set(series, { cells, time, value, opening: value });
    const step = (Math.sign(time - last.time) + 1) as 0 | 1 | 2;
    this.#steps[step]++;
    if (step === 1) this.#distance.tied += Math.abs(value - last.value);
    else {
      this.#distance.apart += Math.abs(value - last.opening);
      last.opening = value;
    }
    for (const candidate of this.#candidates) {
      const [from, to] = [last.cells[candidate.at], cells[candidate.at]];
      if (from === to || !from || !to || candidate.values.size > LABELS_MAX) continue;
      candidate.switches++;
      candidate.byStep[step]++;
      candidate.labels.add(from).add(to);
      const earlier = candidate.values.set(`${series}\n${from}`, last.value).get(`${series}\n${to}`);
      if (earlier === undefined) continue;
      candidate.returns++;
      candidate.across += Math.abs(value - last.value);
      candidate.within += Math.abs(value - earlier);
    }
    last.cells = cells;
    last.time = time;
    last.value = value;
  }

  /** The columns with one more that identifies series; undefined if none surely does. */
  split(): Columns | undefined {
    const sure = this.#candidates.filter((candidate) => this.#verdict(candidate) === 'sure');
    const rank = ({ at, isText }: Candidate): number => (at === this.#columns.unit ? 0 : isText ? 2 : 1);
    const [found] = sure.sort((a, b) => rank(b) - rank(a));
    const columns = this.#columns;
    const { device, metric, unit, value } = columns;
    if (found === undefined) {
      // In time,sensor,value,unit only the unit says what was measured.
      const isByUnit = columns.isSplit && metric.length === 0 && unit !== undefined && value !== undefined;
      return isByUnit ? { ...columns, metric: [unit] } : undefined;
    }
    const key = keyOf(this.#headings[found.at] ?? '');
    const areQuantities = [...found.labels].every((label) => recognize(label)?.metric.includes('.') === false);
    const isMetric = areQuantities || found.at === this.#columns.unit || METRIC.test(key) || KIND.test(key);
    if (!isMetric) return { ...columns, device: [...device, found.at], isSplit: true };
    return { ...columns, metric: [...metric, found.at] };
  }

  /** Throws FILE_INVALID if the rows may still be of several series. */
  check(report: FileReport): void {
    const suspect = this.#candidates.find((candidate) => this.#verdict(candidate) === 'suspect');
    const otherwise = `or ${report.option('oneSeries', '').trim()} if they are one`;
    if (suspect !== undefined) {
      const heading = this.#headings[suspect.at];
      const option = report.option(
        'deviceColumn',
        `"${[...this.#columns.device, suspect.at].map((at) => this.#headings[at])}"`,
      );
      const labels = [...suspect.labels].slice(0, 3).join(', ');
      throw report.error(
        `column "${heading}" (${labels}) seems to name several series; set ${option} to separate them, ${otherwise}`,
      );
    }
    // A logger that is faster than its timestamps also repeats them, but its values continue each other.
    const [backward, tied, forward] = this.#steps;
    const { tied: tiedDistance, apart } = this.#distance;
    if (tied > 1 && tied * 3 >= backward + forward && tiedDistance / tied > (2 * apart) / (backward + forward)) {
      const option = report.option('deviceColumn', 'NAME');
      throw report.error(
        `${tied} rows repeat a timestamp with other values, as several series do; set ${option}, ${otherwise}`,
      );
    }
  }

  #verdict({
    at,
    isText,
    labels,
    switches,
    byStep,
    returns,
    across,
    within,
  }: Candidate): 'sure' | 'suspect' | undefined {
    if (switches === 0) return undefined;
    const key = keyOf(this.#headings[at] ?? '');
    const [backward, tied, forward] = this.#steps;
    const steps = backward + tied + forward;
    const [first = '', ...others] = labels;
    const isUnitColumn = at === this.#columns.unit;
    if (isUnitColumn && others.every((unit) => rescale(1, unit, first) || /[CFK℃℉]$/.test(unit + first)))
      return undefined;
    const isNamed = ID.test(key) || METRIC.test(key) || (isText && (PLACE.test(key) || [...labels].every(isUnit)));
    const recurs = labels.size * 2 <= steps + this.#last.size;
    const isShort = isText && steps < FEW_ROWS && key !== 'id';
    // A device may have moved, or been renamed.
    const isFirst = this.#columns.device.length + this.#columns.metric.length === 0 || METRIC.test(key);
    if (isNamed && isFirst && (recurs || isShort) && (isText || /id$|n[or]$|number|serial|channel/.test(key)))
      return 'sure';
    if (!recurs && !isShort) return undefined;
    const isState = !isNamed && (STATE.test(key) || [...labels].some((label) => STATE_WORD.test(label)));
    const against = forward - byStep[2] >= backward - byStep[0] ? 0 : 2;
    const isSmooth = returns > 0 && within < across / 2;
    const shares = byStep[1] * 10 >= steps && byStep[1] >= tied * (isNamed || isSmooth ? 0.1 : 0.95) && tied > 0;
    const restarts =
      !isState && recurs && byStep[against] * 3 >= switches && this.#steps[against] - byStep[against] <= steps / 10;
    if (shares || restarts) return isText || isNamed ? 'sure' : 'suspect';
    const alternates = switches >= 0.9 * steps && returns > 0 && within <= across;
    if (isNamed) return alternates || isSmooth ? 'sure' : undefined;
    if (isState || !recurs) return undefined;
    const isSuspect = isText
      ? alternates || (isSmooth && switches * 8 >= steps)
      : alternates && isSmooth && !labels.has('0');
    if (!isSuspect) return undefined;
    return KIND.test(key) && isText ? 'sure' : 'suspect';
  }
}
