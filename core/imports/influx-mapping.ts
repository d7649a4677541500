import { escapeName, quoteString } from '../clients/store-client/index.ts';
import { BOOKKEEPING } from '../history/export.ts';
import {
  ColumnChoices,
  type FileOptions,
  type FileReport,
  firstSpellings,
  mapSeries,
  quantityOf,
} from '../inputs/data-files/index.ts';
import { liveTarget } from '../inputs/index.ts';
import { encodeLine } from '../inputs/line-protocol/encode.ts';
import { type ParsedLine, parseLines, parseSeriesKey } from '../inputs/line-protocol/index.ts';
import {
  type Converter,
  converterOf,
  deviceId,
  fieldName,
  isProbeMarker,
  MEASUREMENTS,
  metricOf,
  ROLLUP_BUCKET_MS,
  standardUnit,
  textField,
} from '../protocol/index.ts';
import type { ImportPiece } from './bodies.ts';
import { withLiveTypes } from './sources.ts';

/** Limit on converted series. Beyond it, a tag probably has a unique value per point, which would exhaust the series cardinality. */
export const SERIES_MAX = 50_000;
const OWN_KEY = `(?:${Object.values(MEASUREMENTS).join('|')}|rollup_1[mh])(?=[^ \\n]*,site=)(?=[^ \\n]*,(?:device|node)=),`;
const FOREIGN_LINE = new RegExp(`^(?!${OWN_KEY}|(?:${MEASUREMENTS.sensors}|${MEASUREMENTS.alertLog}),site=)`, 'm');
/** Names that a converted metric may not use: the gateways' own fields and tags, and the `_text` suffix of text fields. */
export const RESERVED = /^(?:time|seq|boot|tq|site|device)$|_text$/;

/** `takesOwn`: also copies this site's readings, as in a file of `lattice store export`. */
export type MappingOptions = FileOptions & { device?: string | undefined; takesOwn?: boolean };
type InfluxSeries = Parameters<typeof mapSeries>[0];
type Lines = Extract<ImportPiece, { type: 'lines' }>;

/** Maps one field of one InfluxDB series to a device and metric. */
interface Route {
  from: string;
  /** The parts that distinguish this series from others with the same target. */
  parts: string[];
  device: string;
  metric: string;
  isText: boolean;
  unit: string;
  convert: Converter | undefined;
  /** The metric's name beside another sensor's, if a decoder has named it. */
  source: string | undefined;
  /** The first and last timestamp; undefined without a survey. */
  span?: [bigint, bigint];
  field?: string;
}

/** Copies InfluxDB series into readings. Two series share a device's field only if one follows the other in time, or the user drops the tag that differs. */
export class InfluxMapping {
  isFull = false;
  readonly #options: MappingOptions;
  readonly #report: FileReport;
  readonly #site: string;
  /** Null for a skipped series. */
  readonly #routes = new Map<string, Route | null>();
  /** Routes by a line's raw key, to avoid parsing the key again. */
  readonly #cache = new Map<string, Route | null>();
  readonly #rivals = new Map<string, Route[]>();
  readonly #taken = new Set<string>();
  readonly #tagKeys = new Set<string>();
  readonly #spelled = firstSpellings();
  readonly #choices: ColumnChoices;

  constructor(options: MappingOptions, site: string, report: FileReport) {
    this.#options = options;
    this.#site = site;
    this.#report = report;
    this.#choices = new ColumnChoices(options, report);
  }

  /** An optional first pass that finds series mapping to the same metric. Without it, the first of them keeps the plain name. */
  survey(piece: Lines): void {
    this.#parse(piece, (route, _, stamp) => {
      if (stamp === undefined) return;
      route.span ??= [stamp, stamp];
      if (stamp < route.span[0]) route.span[0] = stamp;
      if (stamp > route.span[1]) route.span[1] = stamp;
    });
  }

  /**
   * Converts a chunk of line protocol to Lattice readings. `isOnlyCopy` means that the original lines are not imported as well,
   * so lines that cannot be converted are reported as skipped.
   */
  readings(piece: Lines, isOnlyCopy: boolean): string[] {
    const lines: string[] = [];
    const add = (route: Route, value: ParsedLine['values'][number], stamp: bigint | undefined): void => {
      if (typeof value === 'bigint' && BigInt(Number(value)) !== value)
        this.#report.warn(`${route.from} has integers beyond 2^53, which readings round`);
      if (isProbeMarker(route.metric, value, route.unit || undefined))
        return void this.#report.warn(`skipped an unplugged probe's error value in ${route.from}`);
      const stored = typeof value === 'string' ? quoteString(value) : (route.convert ?? Number)(Number(value));
      const field = escapeName(route.field ?? this.#assign(route));
      lines.push(`reading,device=${route.device},site=${this.#site} ${field}=${stored} ${stamp ?? ''}`.trimEnd());
    };
    const own = this.#parse(piece, add, (message) => isOnlyCopy && this.#skip(message));
    if (own > 0 && isOnlyCopy && !this.#copyOwn(piece, lines))
      this.#skip(
        `Lattice's own ${this.#options.takesOwn && !this.#options.device ? "summaries, logs or other sites' readings" : 'measurements'}; import them ${this.#report.optionStyle === 'form' ? 'on the command line' : 'with --layout original'}`,
      );
    return lines;
  }

  get mapping(): { from: string; to: string; unit?: string; device: string }[] {
    return [...this.#rivals.values()].flat().flatMap(({ from, device, field, unit }) => {
      return field === undefined ? [] : { from, to: field, device, ...(unit && { unit }) };
    });
  }

  /** Throws FILE_INVALID if an option names something that no series has had. */
  checkOptions(): void {
    const { deviceColumn, metricColumn = [] } = this.#options;
    const tags = [...this.#tagKeys];
    const unknown = [deviceColumn?.split(',') ?? [], metricColumn].flat().find((key) => !tags.includes(key));
    const option = unknown === metricColumn ? 'metricColumn' : 'deviceColumn';
    if (unknown !== undefined)
      throw this.#report.error(`no tag "${unknown}"; available: ${tags.join(', ')}`, undefined, option);
    const metrics = [...this.#rivals.values()].flat().map(({ metric }) => metric);
    this.#choices.checkUsed([...new Set(metrics), ...tags]);
  }

  /** Adds this site's readings to `lines`, without the gateways' bookkeeping. Returns whether no other line of Lattice's is left. */
  #copyOwn({ text, policy = '' }: Lines, lines: string[]): boolean {
    const { takesOwn, device } = this.#options;
    if (!takesOwn || device || Object.hasOwn(ROLLUP_BUCKET_MS, policy)) return false;
    let isAll = true;
    const line = ({ key, names, values, stamp: timeNs }: ParsedLine): undefined => {
      const isLocal = key === `reading,device=${deviceId(key.split(/[,=]/)[2] ?? '')},site=${this.#site}`;
      const fields: Record<string, (typeof values)[number]> = {};
      // A field's type is permanent, so an upload may write only the names and types that a gateway does.
      for (const [at, name] of isLocal ? names.entries() : [])
        if (!RESERVED.test(name) || (name.endsWith('_text') && typeof values[at] === 'string'))
          fields[name] = values[at]!;
        else if (!BOOKKEEPING.has(name)) this.#skip(`"${name}": the name is reserved`);
      const copy = isLocal && timeNs !== undefined && encodeLine(key, { fields, timeNs });
      if (typeof copy === 'string') lines.push(withLiveTypes(copy));
      else isAll &&= hasForeignLines(key);
    };
    parseLines(Buffer.from(text), { line, malformed: (message) => this.#skip(message) });
    return isAll;
  }

  #skip(what: string): void {
    this.#report.skipped++;
    this.#report.warn(`skipped ${what}`);
  }

  /** Returns how many values were in Lattice's own layout. */
  #parse(
    { text, database = '', policy = '' }: Lines,
    use: (route: Route, value: ParsedLine['values'][number], stamp: bigint | undefined) => void,
    malformed: (message: string) => void = () => {},
  ): number {
    if (database === '_internal') return 0;
    if (!hasForeignLines(text)) return 1;
    let own = 0;
    const line = ({ key, names, values, stamp }: ParsedLine): string | undefined => {
      for (const [at, value] of values.entries()) {
        const [field, isText] = [names[at] as string, typeof value === 'string'];
        const spelling = `${database}\n${policy}\n${key}\n${field}\n${isText}`;
        let route = this.#cache.get(spelling);
        if (route === undefined) {
          const series = parseSeriesKey(key);
          if (typeof series === 'string') return series;
          if (!hasForeignLines(key)) return void own++;
          if (this.#cache.size >= SERIES_MAX) this.#cache.clear();
          route = this.#routeOf({ ...series, field }, value, [database, policy]);
          this.#cache.set(spelling, route);
        }
        if (route !== null) use(route, value, stamp);
      }
      return undefined;
    };
    parseLines(Buffer.from(text), { line, malformed });
    return own;
  }

  #routeOf(series: InfluxSeries, value: ParsedLine['values'][number], context: string[]): Route | null {
    const isText = typeof value === 'string';
    const { measurement, field } = series;
    const tags = new Map([...series.tags].filter(([key]) => !this.#choices.of(key).isDropped));
    const parts = [...context, measurement, ...[...tags].map((tag) => tag.join('_')), field];
    const id = JSON.stringify([context, measurement, [...tags], field, isText]).normalize();
    if (this.#routes.size >= SERIES_MAX && !this.#routes.has(id)) this.isFull = true;
    else for (const key of series.tags.keys()) this.#tagKeys.add(key);
    if (this.isFull) return this.#routes.get(id) ?? null;
    return this.#routes.getOrInsertComputed(id, () => {
      const target = this.#targetOf({ measurement, tags, field }, context, isText ? undefined : Number(value));
      if (target === undefined) return null;
      const from = `${[measurement, ...[...tags].map((tag) => tag.join('='))].join()} ${field}`;
      const route = {
        ...target,
        metric: this.#spelled(target.metric),
        from,
        parts: parts.map(this.#spelled),
        isText,
        ...(isText && { unit: '' }),
      };
      this.#rivals.getOrInsertComputed(targetKey(route), () => []).push(route);
      return route;
    });
  }

  #targetOf(
    series: InfluxSeries,
    context: string[],
    value: number | undefined,
  ): Omit<Route, 'from' | 'parts' | 'isText'> | undefined {
    const { device: onlyDevice, deviceColumn, metricColumn, keepNames } = this.#options;
    const plain = mapSeries(series, { deviceTags: deviceColumn?.split(','), metricTag: metricColumn });
    const live = value === undefined || keepNames || metricColumn ? undefined : liveTarget(series, value);
    const usual = live ? { ...live, device: deviceColumn ? plain.device : live.device } : plain;
    const choices = (...names: string[]) => names.map((name) => this.#choices.of(name));
    const ofMetric = choices(
      `${usual.device}.${usual.metric}`,
      usual.metric,
      `${plain.device}.${plain.metric}`,
      series.field,
    );
    const wider = choices(usual.device, series.measurement, ...context);
    if ([...ofMetric, ...wider].some(({ isDropped }) => isDropped)) return undefined;
    const renamed = ofMetric.find(({ name }) => name)?.name;
    if (usual.isAttribute && renamed === undefined) {
      const reason = `Home Assistant's attributes are not readings; ${this.#report.option('rename', 'OLD=NEW')} makes one a metric`;
      return void this.#report.warn(reason, undefined, series.field);
    }
    const name = renamed ?? usual.metric;
    const given = [...ofMetric, ...choices(name), ...wider].find(({ unit }) => unit)?.unit;
    const stated = standardUnit(given ?? usual.unit);
    const isNamed = keepNames || renamed !== undefined || live?.source !== live?.metric || metricOf(name) !== undefined;
    const { metric, unit } = (isNamed ? undefined : quantityOf(name, stated)) ?? { metric: name, unit: stated };
    const convert = unit === '' ? undefined : converterOf(metric, unit);
    // An export has each field on its own line, apart from the attributes that state its unit.
    if (unit === '' && series.tags.has('entity_id') && /temperature|dew_point|pressure|wind_speed/.test(series.field))
      this.#report.warn(
        `${metric} of ${usual.device} has no unit, and was not converted; ${this.#report.option('unit', `${usual.device}.${metric}=UNIT`)} states it`,
      );
    if (given !== undefined && convert === undefined)
      throw this.#report.error(
        `${metric} cannot be converted from ${given}; name a quantity in that unit with ${this.#report.option('rename')}`,
        undefined,
        'rename',
      );
    // Appends the unit to the name if it does not fit the metric, so that a battery in volts is not charted as a percentage.
    const isOtherQuantity = unit !== '' && convert === undefined && metricOf(metric) !== undefined;
    const device = deviceId(onlyDevice ?? wider[0]?.name ?? usual.device);
    return {
      device,
      metric: isOtherQuantity ? `${metric}_${unit}` : metric,
      unit,
      convert,
      source: renamed ? undefined : live?.source,
    };
  }

  #assign(route: Route): string {
    const rivals = this.#rivals.get(targetKey(route)) as Route[];
    const sameSource = rivals.filter(({ source }) => source === route.source);
    const joined = [rivals, sameSource].find(followEachOther) ?? [route];
    const others = joined === sameSource || sameSource.length === 1 ? [] : sameSource;
    const own = route.parts.filter((part) => part && !others.every(({ parts }) => parts.includes(part)));
    if (joined.length > 1)
      this.#report.warn(
        `${joined.length} series follow each other in time, and became one: ${route.metric} of ${route.device}`,
      );
    if (joined !== rivals && others.length > 0) {
      const advice = `${this.#report.option('deviceColumn', 'TAG')} makes devices of them, and ${this.#report.option('drop', 'TAG')} one series`;
      this.#report.warn(`several series are ${route.metric} of ${route.device}, and each got its own field; ${advice}`);
    }
    const name = sameSource.length === rivals.length ? route.metric : (route.source ?? route.metric);
    const wanted = joined === rivals ? route.metric : [...own, name].join('.');
    for (let number = 1; route.field === undefined; number++) {
      const free = fieldName(number === 1 ? wanted : `${wanted}_${number}`);
      const field = route.isText ? textField(free) : RESERVED.test(free) ? fieldName(`${free}_value`) : free;
      if (!this.#taken.has(`${route.device} ${field}`)) route.field = field;
    }
    this.#taken.add(`${route.device} ${route.field}`);
    for (const each of joined) each.field = route.field;
    return route.field;
  }
}

/** Whether the series are one sensor's over time, as when Telegraf's host was renamed: none overlaps another, and their units agree. */
function followEachOther(routes: readonly Route[]): boolean {
  const spans = routes.flatMap(({ span }) => (span ? [span] : [])).sort(([one], [other]) => Number(one - other));
  const units = new Set(routes.map(({ unit, convert }) => (convert ? '' : unit)));
  const isApart = spans.every(([first], at) => at === 0 || first > (spans[at - 1]?.[1] as bigint));
  return routes.length === 1 || (spans.length === routes.length && units.size === 1 && isApart);
}

export function hasForeignLines(text: string): boolean {
  return FOREIGN_LINE.test(text);
}

function targetKey({ device, metric, isText }: Route): string {
  return `${device} ${isText} ${metric}`;
}
