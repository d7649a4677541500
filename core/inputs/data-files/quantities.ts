import { converterOf, isUnit, standardUnit } from '../../protocol/index.ts';

/** A heading's quantity in the metric table. */
export interface Quantity {
  /** The metric name, such as `temperature`, or `indoor.temperature` if the heading has a qualifier. */
  metric: string;
  /** The unit; empty if the heading states none. */
  unit: string;
  /** A logger's channel, serial number or label, which distinguishes two sensors of one quantity. */
  sensor: string;
}

/**
 * Heading words for each metric in English, German, French, Spanish and Dutch, without accents. The first match that fits the
 * unit wins.
 */
// biome-ignore format: one quantity per line
const QUANTITIES = Object.entries({
  dew_point: 'dew(?: ?(?:point|pt))?(?: temp\\w*)?|dpt|taupunkt|point de rosee|punto de rocio|dauwpunt',
  temperature: '(?:luft)?temp(?:erat(?:ure?|ura|uur))?|air ?t[cf]?',
  moisture: 'moisture|bodenfeucht\\w*',
  humidity: 'hum(?:i|id|idity|idite|edad)?|r ?h|hr|r f|(?:luft)?feucht(?:e|igkeit)|(?:lucht)?vochtigheid',
  co2: 'co ?2|carbon dioxide|kohlendioxid|dioxyde de carbone|dioxido de carbono',
  pm25: 'pm ?2 ?5', pm10: 'pm ?10(?: 0)?', pm1: 'pm ?1(?: 0)?', tvoc: 't?voc', uv_index: 'uv ?index|uvi',
  pressure: '(?:(?:baro\\w*|atm\\w*) )?(?:press(?:ure)?|(?<=abs )pres|pres?sion(?: atm\\w*)?)|baro(?:meter)?|bp|(?:luft)?druck|luchtdruk',
  wind_gust: '(?:wind ?)?(?:gusts?(?: speed)?|boen?)|rafales?|rachas?',
  wind_direction: 'wind ?dir(?:ection)?|windrichtung|direction du vent|direccion del viento',
  wind_speed: 'wind(?: ?speed|geschwindigkeit)?|ws|(?:vitesse du )?vent|(?:velocidad del )?viento',
  rain_rate: 'rain(?: ?rate)?|regenrate',
  rain: 'rain(?:fall)?|precip\\w*|regen|niederschlag|pluie|lluvia',
  illuminance: 'illuminance|light|intensity|helligkeit|beleuchtungsstarke|luminosite|iluminancia',
  voltage: 'voltage|spannung|tension|voltaje',
  current: 'curr(?:ent)?|strom|courant|corriente',
  power: 'power|leistung|puissance|potencia',
  energy: 'energy|energie|energia',
  frequency: 'frequency|frequenz|frequence|frecuencia',
  battery: 'batt(?:ery|erie)?(?: level)?|bateria',
  signal_strength: 'rssi|signal strength',
}).map(([name, words]) => ({ name, pattern: new RegExp(`(?<= )(?:${words})(?= )`) }));
/** Metrics that are recognized without a unit. Others need one: `Light` may be a switch, and `Pressure` may be in any unit. */
const PLAIN = /^(?:dew_point|temperature|humidity|co2|pm\d+|uv_index)$/;
const FILLER = /^(?:air|ambient|rel(?:ative|ativa)?|value|avg|average|mean|smp|celsius|fahrenheit|de|del|du|la|l)$/;
/** Words that mark a temperature difference, which must not be converted with the offset between °F and °C. */
const DIFFERENCE = / (?:delta|diff\w*|std\w*|dev|deviation|range|spread|offset|change|rise|days?|[hcg]dd) /;
const LOGGER_NOTE = /^Ch: ?(\d+) ?- ?|\(LGR S\/N:.*?(?:(?:SEN S\/N|LBL): ([^,]*))?\)$/;
const TRAILING_UNIT =
  /^(.+?)(?:(?:,| in| en| \/)?[ _]+|(?=[°%℃℉])|(?<=[a-z])(?=[CF]$)|(?<=^temp)(?=[cf]$))((?:[Dd]eg ?)?[^ _]+)$/;
/** A heading that ends in the letter of a phase or a channel, which is no unit. */
const LETTERED = /(?:phase|fase|(?<![a-z])(?:ph|leg|line|ch|channel|circuit))[ _.-]?[A-F]$/i;
const HEADING_LENGTH_MAX = 200;

/**
 * Recognizes a heading such as `Indoor Temperature(℉)`. `stated` is a unit from elsewhere, such as a row of units.
 * Undefined if the quantity is unknown, or its unit does not fit.
 */
export function recognize(heading: string, stated = ''): Quantity | undefined {
  if (heading.length > HEADING_LENGTH_MAX) return undefined;
  const [, channel, label = ''] = LOGGER_NOTE.exec(heading) ?? [];
  const sensor = channel === undefined ? wordsOf(label).join('_') : `ch${channel}`;
  const text = heading
    .replace(LOGGER_NOTE, '')
    .replace(/[（）［］]/g, (wide) => wide.normalize('NFKC'))
    .trim();
  const [bracket = '', inside = ''] = /[([] ?([^()[\]]+?) ?[)\]](?!.*[)\]])/.exec(text) ?? [];
  const [, start = '', end = ''] = TRAILING_UNIT.exec(text) ?? [];
  // Try the unit in brackets, then a trailing one. A trailing K is ignored, because it is often a thermocouple type.
  const readings = [
    [text.replace(bracket, ' '), inside],
    [start, end === 'K' || LETTERED.test(text) ? '' : end],
  ] as const;
  for (const [rest, written] of [...readings.filter(([, unit]) => isUnit(standardUnit(unit))), [text, ''] as const]) {
    const unit = standardUnit(stated || written || (/fahrenheit|celsius|°[CF]|[℃℉]/i.exec(text)?.[0] ?? ''));
    const metric = metricNamed(` ${wordsOf(rest).join(' ')} `, unit);
    if (metric !== undefined) return { metric, unit, sensor };
  }
  return undefined;
}

/** Whether a label names a quantity and nothing else, as `Temperatur` does. */
export function isQuantity(label: string): boolean {
  return recognize(label)?.metric.includes('.') === false;
}

/** Like `recognize`, but leaves names such as `temp` or `cellar_temp_c` alone, because live devices send them unchanged. */
export function quantityOf(heading: string, stated = ''): Quantity | undefined {
  const quantity = recognize(heading, stated);
  if (quantity === undefined || !/^[a-z][a-z\d_.]*(?: ?\(.*\))?$/.test(heading)) return quantity;
  const { metric, unit } = quantity;
  return unit === '' || (metric.includes('.') && converterOf(metric, unit)?.(1) === 1) ? undefined : quantity;
}

function metricNamed(words: string, unit: string): string | undefined {
  if (DIFFERENCE.test(words) && converterOf('temperature', unit) !== undefined) return undefined;
  const named = QUANTITIES.find(
    ({ name, pattern }) => pattern.test(words) && (unit === '' ? PLAIN.test(name) : converterOf(name, unit)),
  );
  const rest = words.replace(named?.pattern ?? '', '').split(' ');
  // Drop filler words, but keep "relative" for pressure, where it means corrected to sea level.
  const path = rest.filter((word) => word && (!FILLER.test(word) || (named?.name === 'pressure' && /^rel/.test(word))));
  if (named !== undefined && path.length === 0) return named.name;
  const isFahrenheit = /^(?:°F|ºF|℉|degF|[Ff]ahrenheit)$/.test(unit);
  const isTemperature = isFahrenheit || (path.length === 0 && /^(?:°C|℃)$/.test(unit));
  const name = named?.name ?? (isTemperature ? 'temperature' : undefined);
  if (name === undefined || unit === '') return undefined;
  return path.length === 0 ? name : `${path.join('_')}.${name}`;
}

function wordsOf(text: string): string[] {
  const spaced = text
    .normalize('NFKD')
    .replace(/(?<=[a-z])\p{M}/giu, '')
    .replace(/(?<=\p{Ll})(?=\p{Lu})/gu, ' ')
    .toLowerCase()
    // Split German compounds such as Außentemperatur.
    .replace(/(?<=\p{L})(?<!luft|boden)(?=(?:luft)?(?:temperatur|feucht))/gu, ' ');
  return spaced.normalize().match(/[\p{L}\p{M}\p{N}]+/gu) ?? [];
}
