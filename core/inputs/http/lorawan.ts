import { LatticeError } from '../../base/errors/index.ts';
import { isObject } from '../../protocol/index.ts';
import { asObject, asText, type JsonObject, parseObject, tryParse } from '../decoder.ts';
import type { Translation, Upload } from './messages.ts';
import { payloadOf } from './messages.ts';

/* A network server's webhook sends the same events as its MQTT integration, so each one is published on its MQTT topic. */

const NO_READING: Translation = { messages: [], reply: 'ignored' };

/** https://www.thethingsindustries.com/docs/integrations/webhooks/ */
export function readTtn({ body }: Upload): Translation {
  const json = eventOf(body);
  const { device_id: device, application_ids: application } = asObject(json['end_device_ids']);
  const id = levelOf(device);
  if (id === undefined) throw new LatticeError('READING_SCHEMA', 'The body has no valid end_device_ids.device_id.');
  if (!isObject(json['uplink_message'])) return NO_READING;
  const topic = `v3/${levelOf(asObject(application)['application_id']) ?? 'webhook'}/devices/${id}/up`;
  return { messages: [{ topic, payload: payloadOf(json, body) }], reply: 'ok' };
}

/** https://www.chirpstack.io/docs/chirpstack/integrations/http.html */
export function readChirpstack({ body, query }: Upload): Translation {
  const json = eventOf(body);
  const event = new URLSearchParams(query).get('event');
  if (event === null) throw new LatticeError('READING_SCHEMA', 'The URL has no ?event=, which ChirpStack appends.');
  if (event !== 'up' && event !== 'status') return NO_READING;
  const { devEui, devEUI, applicationId, applicationID } = asObject(json['deviceInfo'] ?? json);
  const sent = asText(devEui ?? devEUI) ?? '';
  // Version 3 encodes the EUI in base64, unless its marshaler is json_v3.
  const eui = sent.endsWith('=') ? Buffer.from(sent, 'base64').toString('hex') : sent;
  if (!/^[\da-f]{16}$/i.test(eui)) throw new LatticeError('READING_SCHEMA', 'The body has no valid deviceInfo.devEui.');
  const topic = `application/${levelOf(applicationId ?? applicationID) ?? 'webhook'}/device/${eui}/event/${event}`;
  return { messages: [{ topic, payload: payloadOf(json, body) }], reply: 'ok' };
}

function eventOf(body: Buffer): JsonObject {
  if (body.toString('latin1', 0, 64).includes('{"') || isObject(tryParse(body))) return parseObject(body);
  throw new LatticeError(
    'READING_NOT_JSON',
    'The body is not a JSON object: choose JSON, not Protobuf, in the server.',
  );
}

function levelOf(id: unknown): string | undefined {
  return /^[\w@.-]{1,128}$/.exec(asText(id) ?? '')?.[0];
}
