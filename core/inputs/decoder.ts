import { LatticeError } from '../errors/index.ts';
import { isObject, type Observation, parsePayload } from '../protocol/index.ts';
import type { Declarations } from './declarations.ts';
import type { Field } from './fields.ts';

export type Captures = Readonly<Record<string, string | undefined>>;

export interface RoutedMessage {
  topic: string;
  /** The groups of the topic's pattern; see descriptor.ts. */
  key: string;
  path: string;
  captures: Captures;
  payload: Uint8Array;
  receivedMs: number;
  /** Replicated between gateways: for facts that rarely change. */
  declared: Declarations;
  /** Local to this process, and may be forgotten at any time. */
  recent: Pick<Declarations, 'get' | 'set'>;
}

export interface Report extends Omit<Observation, 'input'> {
  /** Become `values` once they have their stored names. */
  fields?: readonly Field[] | undefined;
}

/** Returns nothing for a message that is not about readings. Throws a LatticeError to reject one that is. */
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

/** For topics that unrelated programs may use too: undefined instead of an error. */
export function tryParse(payload: Uint8Array): unknown {
  try {
    return parsePayload(payload);
  } catch (error) {
    if (error instanceof LatticeError) return undefined;
    throw error;
  }
}

/** Joins topic levels with dots, which a device id may have, unless that would make two names equal. */
export function joinLevels(levels: readonly string[]): string {
  return levels.join(levels.some((level) => level.includes('.')) ? '/' : '.');
}

/** A device's description, without the parts that the payload lacks. */
export function metaOf(parts: Partial<Record<keyof NonNullable<Report['meta']>, unknown>>): Pick<Report, 'meta'> {
  const given = Object.entries(parts).filter(([, value]) => typeof value === 'string' && value !== '');
  return given.length === 0 ? {} : { meta: Object.fromEntries(given) };
}
