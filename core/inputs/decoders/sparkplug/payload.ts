import { createRequire } from 'node:module';
import type protobuf from 'protobufjs';
import { shortestFloat } from '../../../base/bytes/index.ts';
import { LatticeError, messageOf } from '../../../base/errors/index.ts';
import { assertPayloadSize, parseValue } from '../../../protocol/index.ts';

/** The fields of a Sparkplug B payload that Lattice reads. A template is left encoded, so that its depth can be limited. */
const SCHEMA = `
  syntax = "proto2";
  message Payload { optional uint64 timestamp = 1; repeated Metric metrics = 2; optional bytes body = 5; }
  message Template { repeated Metric metrics = 2; optional bool isDefinition = 5; }
  message Property {
    optional bool isNull = 2; optional uint32 int = 3; optional uint64 long = 4; optional string text = 8;
  }
  message Properties { repeated string keys = 1; repeated Property values = 2; }
  message Metric {
    optional string name = 1; optional uint64 alias = 2; optional uint64 timestamp = 3; optional uint32 datatype = 4;
    optional bool isTransient = 6; optional bool isNull = 7; optional Properties properties = 9;
    optional uint32 int = 10; optional uint64 long = 11; optional float float = 12; optional double double = 13;
    optional bool boolean = 14; optional string text = 15; optional bytes template = 18;
  }`;

/** 64-bit integers are decimal strings. */
export interface Metric {
  name?: string;
  alias?: string;
  timestamp?: string;
  datatype?: number;
  isTransient?: boolean;
  isNull?: boolean;
  properties?: { keys: string[]; values: { isNull?: boolean; int?: number; long?: string; text?: string }[] };
  int?: number;
  long?: string;
  float?: number;
  double?: number;
  boolean?: boolean;
  text?: string;
  template?: Uint8Array;
}

interface Messages {
  Payload: { timestamp?: string; metrics: Metric[]; body?: Uint8Array };
  Template: { metrics: Metric[]; isDefinition?: boolean };
}

let root: protobuf.Root | undefined;

/** Throws READING_TOO_LARGE, READING_SCHEMA. */
export function parseSparkplug<Name extends keyof Messages>(name: Name, bytes: Uint8Array): Messages[Name] {
  assertPayloadSize(bytes);
  // Load protobufjs on first use, since most sites never need it, and with `require`, since decoding is synchronous.
  root ??= (createRequire(import.meta.url)('protobufjs') as typeof protobuf).parse(SCHEMA).root;
  const type = root.lookupType(name);
  try {
    return type.toObject(type.decode(bytes), { longs: String, arrays: true }) as Messages[Name];
  } catch (cause) {
    throw new LatticeError('READING_SCHEMA', `The payload is not Sparkplug B: ${messageOf(cause)}.`, { cause });
  }
}

/**
 * Sparkplug's `Quality` is 192 (good), 0 (bad) or 500 (stale). Some senders pass on OPC's codes, where 192 to 255 are good, or a word.
 * An encoder may omit a 0.
 */
function isGood({ properties }: Metric): boolean {
  const quality = properties?.values[properties.keys.findIndex((key) => key.toLowerCase() === 'quality')];
  if (quality === undefined || quality.isNull) return true;
  const code = Number(quality.int ?? quality.long ?? quality.text ?? 0);
  return Number.isNaN(code) ? !/bad|stale|uncertain|error/i.test(quality.text ?? '') : code >= 192 && code <= 255;
}

/** The bit width of each signed datatype, Int8 to Int64, which are sent as unsigned integers. */
const SIGNED_BITS = [undefined, 8, 16, 32, 64];

/** The metric's value, or why it cannot be stored. `datatype` is 0 if unknown. */
export function metricValue(metric: Metric, datatype: number): { value: unknown } | { reason: string } {
  if (metric.isNull || !isGood(metric)) return { value: null };
  const integer = metric.int ?? metric.long;
  if (integer !== undefined) {
    const unsigned = BigInt(integer);
    const mayBeNegative = BigInt.asIntN(metric.int === undefined ? 64 : 32, unsigned) < 0n;
    if (datatype === 0 && mayBeNegative) return { reason: 'has an unknown sign without a birth message' };
    const bits = SIGNED_BITS[datatype];
    return { value: parseValue(bits === undefined ? unsigned : BigInt.asIntN(bits, unsigned)) };
  }
  const value =
    metric.float === undefined ? (metric.double ?? metric.boolean ?? metric.text) : shortestFloat(metric.float);
  return value === undefined ? { reason: 'is a data set, an array, bytes or empty' } : { value };
}
