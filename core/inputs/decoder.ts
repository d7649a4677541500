import { LatticeError } from '../base/errors/index.ts';
import type { FieldIssue, InputMessage } from '../protocol/index.ts';
import { isObject, parsePayload } from '../protocol/index.ts';
import type { Declarations } from './declarations.ts';
import type { Report } from './fields.ts';

export type Captures = Readonly<Record<string, string | undefined>>;

/** One reading of a binary message, as JSON. */
export interface Unpacked {
  data: unknown;
  device?: string | undefined;
  time?: unknown;
  units: ReadonlyMap<string, string>;
  issues: FieldIssue[];
}

export interface RoutedMessage extends Pick<InputMessage, 'slice' | 'arrivedMs' | 'isUndated'> {
  topic: string;
  /** `key`, `path` and `captures` are the named groups of the matching topic pattern; see descriptor.ts. */
  key: string;
  path: string;
  captures: Captures;
  payload: Uint8Array;
  receivedMs: number;
  /**
   * Identifies the message. It stays the same when Lattice processes the message again, as after a crash, but differs when the sender
   * publishes a duplicate. Undefined in a dry run.
   */
  id?: number | undefined;
  /** Runs a rule's codec on a LoRaWAN uplink's frame. Its result replaces that of the network server's codec. */
  unpack?: (() => Unpacked[]) | undefined;
  /** The names of a device's stored fields, and those that the options of the topic's rules mention. */
  namesInUse?: (device: string) => string[];
  /** Reports the payload's keys that nothing reads. */
  onUnreadKeys?: ((keys: string[]) => void) | undefined;
  /** Decoder state that is replicated between gateways, for facts that rarely change, such as units. */
  declared: Declarations;
  /** Like `declared`, but stored under the given key instead of the message's. It is for facts whose topic does not name the device. */
  declaredFor?: (key: string) => Declarations;
  /** Decoder state that is local to this process, and may be evicted at any time. */
  recent: Pick<Declarations, 'get' | 'set'>;
}

/** Returns [] for a message that carries no readings. Throws a LatticeError for an invalid one. */
export type Decoder = (message: RoutedMessage) => Report[];

export type JsonObject = Record<string, unknown>;

export function asObject(value: unknown): JsonObject {
  return isObject(value) ? value : {};
}

export function asText(value: unknown): string | undefined {
  return (typeof value === 'string' && value !== '') || typeof value === 'number' ? String(value) : undefined;
}

export function parseObject(payload: Uint8Array): JsonObject {
  const json = parsePayload(payload);
  if (isObject(json)) return json;
  throw new LatticeError('READING_SCHEMA', 'The payload is not a JSON object.');
}

/** Parses a payload, and returns undefined instead of throwing. For topics that unrelated programs may also use. */
export function tryParse(payload: Uint8Array): unknown {
  try {
    return parsePayload(payload);
  } catch (error) {
    if (error instanceof LatticeError) return undefined;
    throw error;
  }
}

/** Joins topic levels into a device name with dots, or with slashes if a level has a dot, so that names cannot collide. */
export function joinLevels(levels: readonly string[]): string {
  return levels.join(levels.some((level) => level.includes('.')) ? '/' : '.');
}

/** Builds a device's metadata, omitting the values that the payload lacks. */
export function metaOf(parts: Partial<Record<keyof NonNullable<Report['meta']>, unknown>>): Pick<Report, 'meta'> {
  const given = Object.entries(parts).filter(([, value]) => typeof value === 'string' && value !== '');
  return given.length === 0 ? {} : { meta: Object.fromEntries(given) };
}

export const codecFailure = (cause = ''): LatticeError =>
  new LatticeError('CODEC_FAILED', `Decoding failed: ${cause.replace(/\.$/, '')}.`);

/** Throws CODEC_FAILED for fields that are only an error text, perhaps with `valid: false`. The older kinds of codec have no other way to report a failure. */
export function assertNoError(data: unknown, codec: string): void {
  const fields = Object.entries(asObject(data)).filter(([key, value]) => key !== 'valid' || value !== false);
  const [[key, value] = [''], ...others] = fields;
  const text = others.length === 0 && /^err(?:ors?)?(?:_?(?:msg|message))?$/i.test(key) && [value].flat()[0];
  if (typeof text === 'string' && !/^(?:|ok|none|no.?errors?)$/i.test(text))
    throw codecFailure(`${codec} reports: ${text.slice(0, 300)}`);
}
