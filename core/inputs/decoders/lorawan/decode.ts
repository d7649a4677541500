import { LatticeError } from '../../../errors/index.ts';
import { isObject, parsePayload } from '../../../protocol/index.ts';
import { asObject, asText, metaOf, parseObject, type Report, type RoutedMessage } from '../../decoder.ts';
import { type Field, leavesOf, mapFields, quantities, reportOf } from '../../fields.ts';

/* Uplinks of LoRaWAN network servers. A codec that is set up there has turned the device's bytes into fields. */

/** In lower case and without the channel: Cayenne LPP as each server names it, and common codecs. */
const QUANTITIES = quantities({
  temperature: ['temperature'],
  temperaturesensor: ['temperature'],
  tempc_sht: ['temperature'],
  humidity: ['humidity'],
  relative_humidity: ['humidity'],
  humiditysensor: ['humidity'],
  hum_sht: ['humidity'],
  barometric_pressure: ['pressure'],
  barometer: ['pressure'],
  illuminancesensor: ['illuminance'],
  co2: ['co2'],
  batv: ['voltage'],
});
const STATUS = quantities({ batteryLevel: ['battery'], margin: ['margin', 'dB'] });

interface Uplink {
  decoded: unknown;
  /** Base64. */
  raw: unknown;
  /** One entry for each gateway that heard it. */
  receptions: unknown;
  frameCount: unknown;
}

/** https://www.thethingsindustries.com/docs/integrations/data-formats/ */
export function decodeTtn({ key: device, payload }: RoutedMessage): Report[] {
  const { uplink_message: uplink, received_at: receivedAt } = parseObject(payload);
  if (!isObject(uplink)) throw new LatticeError('READING_SCHEMA', 'The payload has no uplink_message.');
  const { brand_id: manufacturer, model_id: model } = asObject(uplink['version_ids']);
  return uplinkReport(
    { device, time: uplink['received_at'] ?? receivedAt, ...metaOf({ manufacturer, model }) },
    {
      decoded: uplink['decoded_payload'],
      raw: uplink['frm_payload'],
      receptions: uplink['rx_metadata'],
      frameCount: uplink['f_cnt'],
    },
  );
}

/** https://www.chirpstack.io/docs/chirpstack/integrations/events.html. Names need not be unique, so the DevEUI is the id. */
export function decodeChirpstack({ key, path, payload }: RoutedMessage): Report[] {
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
  return uplinkReport(report, { decoded, raw: json['data'], receptions: json['rxInfo'], frameCount: json['fCnt'] });
}

function uplinkReport(report: Report, { decoded, raw, receptions, frameCount }: Uplink): Report[] {
  const fields = leavesOf(decoded ?? {}, isObject(decoded) ? '' : 'value').map(mapField);
  const isUndecoded = fields.length === 0 && asText(raw) !== undefined;
  const [best = {}] = (Array.isArray(receptions) ? receptions.map(asObject) : [])
    .filter(({ rssi }) => typeof rssi === 'number')
    .sort((one, other) => Number(other['rssi']) - Number(one['rssi']));
  const link: Field[] = [
    { source: 'lora.rssi', name: 'signal_strength', value: best['rssi'] },
    { source: 'lora.snr', name: 'snr', value: best['snr'] ?? best['loRaSNR'], unit: 'dB' },
    // Protobuf's JSON omits a zero.
    { source: 'lora.f_cnt', name: 'f_cnt', value: frameCount ?? 0 },
    { source: 'payload', value: isUndecoded ? `base64:${raw}` : undefined },
  ];
  const issues = isUndecoded ? [{ field: 'payload', reason: 'is not decoded: set a codec in the network server' }] : [];
  return reportOf({ ...report, issues }, [...fields, ...link.filter(({ value }) => value !== undefined)]);
}

function mapField(field: Field): Field {
  const [, quantity = field.source, channel] = /^(\w+)[._](\d{1,3})$/.exec(field.source) ?? [];
  const isLppLight = quantity === 'luminosity' && channel !== undefined;
  const name = isLppLight ? 'illuminance' : QUANTITIES.get(quantity.toLowerCase())?.[0];
  return { ...field, name: name && channel ? `${name}_${channel}` : name };
}
