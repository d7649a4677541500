import { LatticeError } from '../../../base/errors/index.ts';
import { isObject, parsePayload, parseValue } from '../../../protocol/index.ts';
import { asText, type JsonObject, joinLevels, parseObject, type RoutedMessage } from '../../decoder.ts';
import { type Field, leavesOf, quantities, type Report, reportOf } from '../../fields.ts';
import { resolveLocalTime } from '../../local-time.ts';

/* https://github.com/merbanan/rtl_433/blob/master/docs/DATA_FORMAT.md */

/** Maps rtl_433 fields to metrics. Pressures in kPa, bar and psi are omitted: they are tire pressures, and keep their own names. */
const QUANTITIES = quantities({
  pressure_hPa: ['pressure'],
  pressure_inHg: ['pressure', 'inHg'],
  wind_dir_deg: ['wind_direction'],
  wind_avg_m_s: ['wind_speed'],
  wind_avg_km_h: ['wind_speed', 'km/h'],
  wind_avg_mi_h: ['wind_speed', 'mph'],
  wind_max_m_s: ['wind_gust'],
  wind_max_km_h: ['wind_gust', 'km/h'],
  wind_max_mi_h: ['wind_gust', 'mph'],
  rain_mm: ['rain'],
  rain_in: ['rain', 'in'],
  rain_rate_mm_h: ['rain_rate'],
  rain_rate_in_h: ['rain_rate', 'in/h'],
  light_lux: ['illuminance'],
  lux: ['illuminance'],
  co2_ppm: ['co2'],
  pm2_5_ug_m3: ['pm25'],
  pm10_ug_m3: ['pm10'],
  battery_V: ['voltage'],
  battery_mV: ['voltage', 'mV'],
  voltage_V: ['voltage'],
  current_A: ['current'],
  power_W: ['power'],
  energy_kWh: ['energy'],
});
/** The fields that identify a sensor, in the order of the levels of rtl_433's `devices` topic. */
const IDENTITY = ['type', 'model', 'subtype', 'channel', 'id'];
const OMITTED = new Set([...IDENTITY, 'time', 'mic', 'protocol', 'mod', '$isKeyedByTime']);
/** How long an event is remembered, to discard the per-field messages with which rtl_433 repeats it by default. */
const REPEAT_WINDOW_MS = 5_000;
/** How many recent events are remembered, since the messages of several receivers may be interleaved. */
const EVENTS_MAX = 16;

type Heard = [receivedMs: number, levels: string[], values: JsonObject];

/** Decodes a JSON event or a single field. The payload decides which, because users can configure any topic for either. */
export function decodeRtl433({ path, payload, receivedMs, recent }: RoutedMessage): Report[] {
  const value = /^(?:[^/]+\/)?events(?:\/|$)/.test(path) ? parseObject(payload) : parsePayload(payload);
  const events = (recent.get<Heard[]>('events') ?? []).filter(([ms]) => Math.abs(receivedMs - ms) < REPEAT_WINDOW_MS);
  if (isObject(value)) {
    const leaves = leavesOf(value).map((leaf) => [leaf.source, parseValue(leaf.value)]);
    recent.set('events', [
      ...events.slice(1 - EVENTS_MAX),
      [receivedMs, identityOf(value), Object.fromEntries(leaves)],
    ]);
    return rtl433Reports(value, receivedMs);
  }
  const levels = path.replace(/^(?:[^/]+\/)?devices\//, '').split('/');
  const source = levels.pop() as string;
  if (OMITTED.has(source)) return [];
  const isRepeat = ([, identity, event]: Heard): boolean =>
    isSame(event[source], parseValue(value)) && (levels.length === 0 || identity.includes(levels.at(-1) as string));
  if (events.some(isRepeat)) return [];
  if (levels.length === 0) throw new LatticeError('READING_SCHEMA', 'The topic names no sensor: add [/model][/id].');
  return reportOf({ device: joinLevels(levels) }, mapField({ source, value }));
}

/** Returns the levels that name an event's sensor, with special characters replaced as rtl_433 does in topics. */
function identityOf(event: JsonObject): string[] {
  return IDENTITY.flatMap((key) => asText(event[key])?.replace(/[^-.A-Za-z\d]/g, '_') ?? []);
}

/** Compares with a tolerance, because rtl_433 rounds differently in events and in per-field messages. */
function isSame(one: unknown, other: unknown): boolean {
  return one === other || Math.abs(Number(one) - Number(other)) < 0.001;
}

/** Converts an event to a report. Returns none for an event without a model, such as the receiver's statistics. */
export function rtl433Reports(event: JsonObject, receivedMs: number): Report[] {
  const model = asText(event['model']);
  if (model === undefined) return [];
  const fields = leavesOf(event).filter(({ source }) => !OMITTED.has(source));
  const time = resolveLocalTime(event['time'], receivedMs);
  // For a doorbell or a motion sensor, the transmission itself is the reading.
  const readings = fields.length === 0 ? [{ source: 'event', value: 1 }] : fields.flatMap(mapField);
  // Brokers set this for an event from an InfluxDB client, which may retry.
  const keyed = event['$isKeyedByTime'] === true && { isKeyedByTime: true as const };
  return reportOf({ device: joinLevels(identityOf(event)), time, meta: { model }, ...keyed }, readings);
}

function mapField(field: Field): Field[] {
  // Older versions of rtl_433 send `battery` as OK or LOW, instead of `battery_ok` as 1 or 0.
  if (field.source === 'battery' && (field.value === 'OK' || field.value === 'LOW'))
    return [field, { source: 'battery_ok', value: Number(field.value === 'OK') }];
  const [, probe, scale] = /^(temperature(?:_\d+)?)_([CF])$/.exec(field.source) ?? [];
  const [name, unit] = probe === undefined ? (QUANTITIES.get(field.source) ?? []) : [probe, `°${scale}`];
  // Give only voltages an id, so that battery and measured voltage get separate fields. Other fields that share a name are one
  // sensor in two units.
  return [{ ...field, name, unit, id: name === 'voltage' ? field.source.replace('mV', 'V') : undefined }];
}
