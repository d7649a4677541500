import { LatticeError } from '../../../base/errors/index.ts';
import { isObject, metricOf, parsePayload, parseTimestamp } from '../../../protocol/index.ts';
import {
  asObject,
  assertNoError,
  asText,
  metaOf,
  parseObject,
  type RoutedMessage,
  type Unpacked,
} from '../../decoder.ts';
import { type Field, leavesOf, mapFields, quantities, type Report, reportOf } from '../../fields.ts';
import { measure, readingsOf } from './measurements.ts';
import { isRepeated } from './repeats.ts';

/* Decodes the uplinks of LoRaWAN network servers, with the fields from the server's codec or from a rule's. */

const STATUS = quantities({ batteryLevel: ['battery', '%'], margin: ['margin', 'dB'] });

interface Uplink {
  decoded: unknown;
  normalized?: unknown;
  /** The undecoded payload, in base64. */
  raw: unknown;
  /** One entry for each LoRaWAN gateway that received the uplink. */
  receptions: unknown;
  frameCount: unknown;
  /** Identifies the LoRaWAN session. A device that rejoins the network gets a new session, in which `frameCount` starts over. */
  session: unknown;
}

/** https://www.thethingsindustries.com/docs/integrations/data-formats/ */
export function decodeTtn(message: RoutedMessage): Report[] {
  const { key: device, payload } = message;
  const { uplink_message: uplink, received_at: receivedAt } = parseObject(payload);
  if (!isObject(uplink)) throw new LatticeError('READING_SCHEMA', 'The payload has no uplink_message.');
  const { brand_id: manufacturer, model_id: model } = asObject(uplink['version_ids']);
  return uplinkReport(
    { device, time: uplink['received_at'] ?? receivedAt, ...metaOf({ manufacturer, model }) },
    message,
    {
      decoded: uplink['decoded_payload'],
      normalized: uplink['normalized_payload'],
      raw: uplink['frm_payload'],
      receptions: uplink['rx_metadata'],
      frameCount: uplink['f_cnt'],
      session: uplink['session_key_id'],
    },
  );
}

/** https://www.chirpstack.io/docs/chirpstack/integrations/events.html. Names need not be unique, so the DevEUI is the id. */
export function decodeChirpstack(message: RoutedMessage): Report[] {
  const { key, path, payload } = message;
  const json = parseObject(payload);
  const { deviceName: name, deviceProfileName: model } = asObject(json['deviceInfo'] ?? json);
  const report = { device: key.toLowerCase(), time: json['time'] ?? json['publishedAt'], ...metaOf({ name, model }) };
  if (path === 'status') {
    const hasBattery = !json['batteryLevelUnavailable'] && !json['externalPowerSource'];
    const status = { margin: json['margin'], batteryLevel: hasBattery ? json['batteryLevel'] : undefined };
    return reportOf(report, mapFields(leavesOf(status), STATUS));
  }
  const embedded = json['objectJSON'] || undefined;
  const decoded = json['object'] ?? (typeof embedded === 'string' ? parsePayload(Buffer.from(embedded)) : embedded);
  return uplinkReport(report, message, {
    decoded,
    raw: json['data'],
    receptions: json['rxInfo'],
    frameCount: json['fCnt'],
    session: json['devAddr'],
  });
}

function uplinkReport(
  report: Report,
  message: RoutedMessage,
  { decoded, normalized, raw, receptions, frameCount, session }: Uplink,
): Report[] {
  const uplinkMs = parseTimestamp(report.time, 'UTC') ?? message.receivedMs;
  const unpacked = message.unpack?.();
  const isUplink = ({ device = report.device, time = report.time }: Unpacked): boolean =>
    device === report.device && (time === report.time || parseTimestamp(time, 'UTC') === uplinkMs);
  if (unpacked === undefined) assertNoError(decoded, "the network server's codec");
  const namesOf = (device: string) => (): string[] => message.namesInUse?.(device) ?? [];
  const results = unpacked?.filter(isUplink) ?? [{ data: decoded ?? {} }];
  const measurements = measure(results, uplinkMs, namesOf(report.device), report.meta?.model);
  if (unpacked === undefined) measurements.addNormalized(normalized);
  // Leaves out a codec's result, which may depend on the receive time, and so differ for a retransmission.
  const content = [asText(session), asText(raw), ...(unpacked ? [] : measurements.byTime.values())];
  if (isRepeated(message, uplinkMs, asText(frameCount), content)) return [{ device: report.device, isRepeat: true }];
  const { byTime, history, untimed } = measurements;
  const isUndecoded = !unpacked && [...byTime.values()].flat().length === 0 && asText(raw) !== undefined;
  const [best = {}] = (Array.isArray(receptions) ? receptions.map(asObject) : [])
    .filter(({ rssi }) => typeof rssi === 'number')
    .sort((one, other) => Number(other['rssi']) - Number(one['rssi']));
  const link: Field[] = [
    { source: 'lora.rssi', name: 'signal_strength', value: best['rssi'] },
    { source: 'lora.snr', name: 'snr', value: best['snr'] ?? best['loRaSNR'], unit: 'dB' },
    // Default to 0, because Protobuf's JSON encoding omits zero values.
    { source: 'lora.f_cnt', name: 'f_cnt', value: frameCount ?? 0 },
    { source: 'payload', value: isUndecoded ? `base64:${raw}` : undefined },
  ];
  measurements.at().push(...link.filter(({ value }) => value !== undefined));
  const issues = [...untimed].map((field) => ({ field, reason: 'has an invalid time, so it is stored by position' }));
  if (isUndecoded)
    issues.push({
      field: 'payload',
      reason: `is not decoded: add a codec for ${message.topic} with \`lattice input add\`, or in the network server`,
    });
  issues.push(...(unpacked?.flatMap((each) => each.issues) ?? []));
  const others = (unpacked ?? [])
    .filter((each) => !isUplink(each))
    .flatMap((each) =>
      readingsOf(each, uplinkMs, namesOf(each.device ?? report.device)).flatMap(({ time, fields }) =>
        reportOf({ device: each.device ?? report.device, time }, fields.map(identified)),
      ),
    );
  // Sort live readings before history entries, because a device's live state takes its values from the last live reading.
  const rank = (timeMs: number): number => Number(history.has(timeMs));
  const reports = [...byTime]
    .sort(([one], [other]) => rank(one) - rank(other) || one - other)
    .flatMap(([time, fields]) => {
      const entry: Report = { device: report.device, time, timing: history.has(time) ? 'history' : undefined };
      return reportOf(time === uplinkMs ? { ...report, issues } : entry, fields.map(identified));
    });
  return [...others, ...reports];
}

/** Sets `id` on a field whose name another field may also want. The id pins its stored name, since uplinks differ in their fields. */
function identified(field: Field): Field {
  return field.name === undefined && metricOf(field.source) === undefined ? field : { ...field, id: field.source };
}
