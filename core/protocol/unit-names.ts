import { metricOf } from './metrics.ts';

/** A symbol, its spellings in a snake-case name, and for an ambiguous spelling, a word that the name must also have. */
type Spelling = [symbol: string, endings: string, subject?: string];

const LENGTH = 'dist|depth|height|level|length|(?<![a-z])alt|elev|range|rain|snow|precip';
const LIQUID = 'total|vol(?!t)|water|tank|fuel|(?<![sbc])oil|consum|used|usage|today';
// biome-ignore format: a table, in which the first match counts
const SPELLINGS: Spelling[] = [
  ['µg/m³', 'ug_?m3'], ['mg/m³', 'mg_?m3'], ['g/m³', 'g_?m3'], ['kg/m³', 'kg_?m3'], ['W/m²', 'w_?m2'], ['mg/L', 'mg_?l'],
  ['µS/cm', 'u_?s_?cm'], ['mS/cm', 'm_?s_?cm'], ['m³/h', 'm3_?h'], ['L/min', 'l_?min|lpm', 'flow|rate|lpm'], ['L/h', 'l_?h|lph', 'flow|rate|lph'],
  ['gal/min', 'gpm'], ['mm/h', 'mm_?h'], ['km/h', 'km_?h|kph'], ['m/s', 'm_?s|mps', 'wind(?!ow)|gust|speed|velocity'], ['mph', 'mph'],
  ['kWh', 'k_?wh'], ['Wh', 'wh'], ['kvarh', 'kvarh'], ['GJ', 'gj'], ['MJ', 'mj'], ['kW', 'k_?w'], ['W', 'watts?'], ['kVA', 'k_?va'],
  ['W', 'w', 'power(?!_factor)|(?<!up|down|pay)load|solar|pv|grid|consum|produc|import|export|charge'], ['VA', 'va', 'power'], ['var', 'var', 'reactive'],
  ['m³', 'm3'], ['ft³', 'ft3'], ['L', 'lit(?:er|re)s?'], ['mL', 'm_?l', LIQUID], ['L', 'l', LIQUID], ['gal', 'gal(?:lons)?'],
  ['mV', 'm_?v'], ['V', 'volts?'], ['V', 'v', 'volt|bat(?!h)|supply|cell|vcc'], ['mAh', 'm_?ah'], ['Ah', 'ah', 'bat|charge|capacity'],
  ['mA', 'm_?a', 'current|loop'], ['A', 'amps'], ['A', 'a', 'current_(?:(?:l?\\d|at_phase_\\d|[ad]c)_)?a$'], ['Hz', 'hz'], ['rpm', 'rpm'], ['dBm', 'd_?bm'], ['dB', 'd_?b', 'noise|sound|snr|level'],
  ['°C', 'celsius|deg_?c'], ['°F', 'fahrenheit|deg_?f'], ['°C', 'c', 'temp(?!t)|dew'], ['°F', 'f', 'temp(?!t)|dew'],
  ['hPa', 'h_?pa'], ['kPa', 'k_?pa'], ['Pa', 'pa', 'press'], ['mbar', 'mbar'], ['bar', 'bar', 'press'], ['psi', 'psi'], ['inHg', 'in_?hg'],
  ['mm', 'mm'], ['cm', 'cm'], ['km', 'km'], ['m', 'm', LENGTH], ['ft', 'ft', LENGTH], ['in', 'in', '(?<!(?:^|_)[dgt])rain|snow|precip'], ['kg', 'kg'], ['g', 'g', 'weight|mass'],
  ['%', 'pct|percent'], ['%', 'rh', 'hum'], ['ppm', 'ppm'], ['ppb', 'ppb'], ['lx', 'lu?x'], ['B', 'bytes'],
  ['ms', 'ms'], ['s', 'seconds'], ['s', 's|sec', 'time|duration|interval'], ['min', 'minutes'], ['h', 'hours'], ['h', 'h', 'time|duration'],
];
/** Names in which a unit is a divisor or a period, has a prefix that lower case leaves open, or numbers a motor, as in `temp_m3`. */
const OTHER_MEANING =
  /(?:^|_)(?:per|price|cost|tariff|eur|usd|gbp|ct|imp)_|_\d+_(?:seconds|minutes|hours)$|_[mg]_(?:wh?|pa|hz)$|_k?g_(?:kg|k_?wh)$|^rate_k_?wh$|(?:temp|temperature|humidity|current|voltage|power|speed|pump|motor|status|state)_(?:m3|wh)$/;
/** Names in which a length is a sensor's depth or height, or `l` a phase. */
const POSITION = /(?:temp|moist|hum|vwc|wind(?!ow)|pressure).*_(?:[mc]?m|ft)$|(?:energy|power).*_l$/;

let patterns: [symbol: string, pattern: RegExp][] | undefined;
const found = new Map<string, string | undefined>();
const FOUND_MAX = 4_096;

/** The unit at the end of a name such as `total_m3`, `energyKWh` or `Flow (l/min)`. A known metric has its own unit instead. */
export function unitInName(name: string): string | undefined {
  if (found.size >= FOUND_MAX) found.clear();
  if (!found.has(name)) found.set(name, metricOf(name) ? undefined : find(name));
  return found.get(name);
}

function find(name: string): string | undefined {
  const [, bracketed, mega] = /[([]([^()[\]]{2,}|%)[)\]]$|_([mM]Wh?)$/.exec(name) ?? [];
  if (mega ?? isUnitSymbol(bracketed ?? '')) return bracketed === 'min' ? undefined : (mega ?? bracketed);
  const words = name
    .normalize('NFKC')
    .replace(/(?:[)\]]|[_.](?:\d+|total|today|[lt]\d))$/i, '')
    .replace(/(?<=[a-z]{3})(?=(?:m[VA]h?|kWh?)$)|(?<=[a-z])(?=[A-Z])|[^\p{L}\d]+/gu, '_')
    .toLowerCase()
    .replace(/(?<=_(?:l|m3|[mk]?m))_per_/, '_');
  patterns ??= SPELLINGS.map(([symbol, endings, subject = '']) => [
    symbol,
    new RegExp(`^(?=.*(?:${subject}))(?:.*_|(?=...))(?:${endings})$`),
  ]);
  if (OTHER_MEANING.test(words) || POSITION.test(words)) return undefined;
  return patterns.find(([, pattern]) => pattern.test(words))?.[0];
}

const SYMBOL =
  '(?:[nuµμmcdhkKMGT]|[KMGT]i)?(?:[WA]h?|wh?|WH|VAh?|(?:var|VAr|VAR)h?|[VJNSBLlgmsΩ]|Pa|bar|Hz|[Oo]hms?|Sv|Bq|Nm|mol|cal|bit|bps|lx|lm)|' +
  '°[CF]?|[%‰Kthd]|pp[mbt]|dB(?:[mA]|\\(A\\))?|pH|[NF]TU|FNU|PSU|BTU|psi|rpm|[gl]p[mh]|[GL]P[MH]|cfm|CFM|cpm|CPM|ccf|kph|kts?|knots|' +
  'ft|yd|mi|lbs?|oz|gal|min|hrs?|pCi|[mc]?mH2O|(?:[Ll]it(?:er|re)|gallon|[Ww]att|[Vv]olt|[Aa]mp|byte|day|therm)s?|[€$£]|EUR|USD|GBP|ct';
const COMPOUND = new RegExp(`^(?:(?:${SYMBOL})(?:\\^?[23²³])?(?:[/·](?!$)|$)){1,3}$`);

/** Whether the text is a unit, such as `m3` or `µS/cm`, even one that Lattice cannot convert. */
export const isUnitSymbol = (text: string): boolean => COMPOUND.test(text);
