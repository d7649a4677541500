import { asBuffer } from '../../base/bytes/index.ts';
import { systemClock } from '../../base/time/index.ts';
import { assertPayloadSize, isObject, parseTimestamp } from '../../protocol/index.ts';
import type { InputRule } from '../config.ts';
import {
  asObject,
  assertNoError,
  asText,
  type Captures,
  codecFailure,
  type JsonObject,
  type RoutedMessage,
  tryParse,
  type Unpacked,
} from '../decoder.ts';
import { leavesOf } from '../fields.ts';
import { fillTemplate, placeholdersOf } from '../pattern.ts';
import { bytesOf, isJson } from './frame.ts';
import { Sandbox } from './sandbox.ts';
import type { Program } from './types.ts';

const WARNINGS_MAX = 5;
const READING_KEYS = ['data', 'device', 'time', 'units'];
const programs = new WeakMap<InputRule, Program>();
let sandbox: Sandbox | undefined;

/** Runs a rule's codec on a message, or reads its CBOR or Protobuf. Throws CODEC_FAILED, READING_TOO_LARGE. */
export function unpack(rule: InputRule, { id, topic, payload, receivedMs, captures }: RoutedMessage): Unpacked[] {
  assertPayloadSize(payload);
  const program = programOf(rule);
  const uplink = program.format === 'codec' ? uplinkOf(payload) : undefined;
  // A frame without data, or on port 0, holds only commands to the network server.
  if (uplink !== undefined && (uplink.frame === '' || uplink.port === 0)) return [];
  const bytes = uplink
    ? bytesOf(
        Buffer.from(uplink.frame),
        rule.encoding === 'hex' || uplink.json['data_encode'] === 'hexstring' ? 'hex' : 'base64',
      )
    : bytesOf(payload, rule.encoding ?? (program.format === 'codec' ? undefined : 'raw'));
  sandbox ??= new Sandbox(systemClock);
  const input = {
    bytes,
    fPort: uplink?.port ?? rule.port ?? (/^\d+$/.test(captures['port'] ?? '') ? Number(captures['port']) : 1),
    timeMs: parseTimestamp(uplink?.time, 'UTC') ?? receivedMs,
    topic,
    text: asBuffer(payload).toString('utf8'),
  };
  const { json, error } = sandbox.run(program, input, id === undefined);
  if (json === undefined) throw codecFailure(error);
  const sender = uplink && rule.format === 'codec' ? senderOf(rule, captures, uplink.json) : undefined;
  return readingsOf(JSON.parse(json), program.name).map((reading) => {
    if (program.format === 'codec') assertNoError(reading.data, program.name);
    return { ...reading, device: reading.device ?? sender, time: reading.time ?? uplink?.time };
  });
}

/** Fills the rule's device name from the message around a frame, as for `{devEUI}`; undefined if that lacks a part. */
function senderOf({ device }: InputRule, captures: Captures, json: JsonObject): string | undefined {
  const lookUp = (name: string): string | undefined =>
    captures[name] ?? asText(name.split('.').reduce((value: unknown, key) => asObject(value)[key], json));
  return placeholdersOf(device).every(lookUp) ? fillTemplate(device, (name) => lookUp(name) as string) : undefined;
}

/** Why a rule's codec or .proto file does not load, if it does not. */
export function programFault(rule: InputRule): string | undefined {
  sandbox ??= new Sandbox(systemClock);
  return sandbox.load(programOf(rule)).error;
}

function programOf(rule: InputRule): Program {
  const { codec, proto, file = 'codec.js', message = '' } = rule;
  if (!programs.has(rule))
    programs.set(
      rule,
      codec
        ? { format: 'codec', source: codec, name: file }
        : { format: proto ? 'protobuf' : 'cbor', source: proto ?? '', name: message },
    );
  return programs.get(rule) as Program;
}

/** The frame in a message of The Things Stack or ChirpStack. Both omit a port of 0 and an empty frame. */
function uplinkOf(payload: Uint8Array): { json: JsonObject; frame: string; port: number; time: unknown } | undefined {
  const json = isJson(payload) ? asObject(tryParse(payload)) : {};
  const { uplink_message: ttn, fPort, deviceInfo, devEUI } = json;
  if (isObject(ttn))
    return {
      json,
      frame: asText(ttn['frm_payload']) ?? '',
      port: Number(ttn['f_port'] ?? 0),
      time: ttn['received_at'] ?? json['received_at'],
    };
  const hasFrame = typeof fPort === 'number' && typeof json['data'] === 'string';
  if (!hasFrame && !(deviceInfo || (devEUI && 'rxInfo' in json))) return undefined;
  return {
    json,
    frame: asText(json['data']) ?? '',
    port: Number(fPort ?? 0),
    time: json['time'] ?? json['publishedAt'],
  };
}

/** Reads a codec's result: https://resources.lora-alliance.org/technical-specifications/ts013-1-0-0-payload-codec-api, or bare fields. */
function readingsOf(result: unknown, file: string): Unpacked[] {
  const { errors, warnings, readings, ...rest } = asObject(result);
  const listOf = (texts: unknown): string[] =>
    [texts ?? []]
      .flat()
      .filter(Boolean)
      .map((each) => (asText(each) ?? JSON.stringify(each)).slice(0, 300));
  if (listOf(errors).length > 0)
    throw codecFailure(`${file} reports: ${listOf(errors).slice(0, WARNINGS_MAX).join('; ')}`);
  const issues = listOf(warnings)
    .slice(0, WARNINGS_MAX)
    .map((text) => ({ field: '(codec)', reason: `warns: ${text.replace(/\.$/, '')}` }));
  const isList = Array.isArray(readings) && readings.every((each) => isObject(each) && 'data' in each);
  const isReading =
    typeof rest['data'] === 'object' ||
    ('data' in rest && Object.keys(rest).every((key) => READING_KEYS.includes(key)));
  const entries: JsonObject[] = isList
    ? [...readings, ...(isReading ? [rest] : [])]
    : isReading
      ? [rest]
      : [{ data: isObject(result) ? { ...rest, readings } : result }];
  return entries.map(({ data, device, time, units }) => {
    if (data === null || (!isList && isObject(result) && !readings && Object.keys(rest).length === 0))
      throw codecFailure(
        `${file || 'the payload'} gives no data${issues.map(({ reason }) => `, and ${reason}`).join('')}`,
      );
    if (device != null && asText(device) === undefined)
      throw codecFailure(`${file} returns a device that is not a name`);
    const named = leavesOf(asObject(units)).map(({ source, value }) => [source, String(value)] as const);
    return {
      data,
      device: asText(device),
      time: time ?? undefined,
      units: new Map(named),
      issues: issues.splice(0),
    };
  });
}
