import { tryParseJson } from '../../core/base/bytes/index.ts';
import { assertNesting } from '../../core/base/errors/index.ts';
import type { Json } from '../../core/protocol/index.ts';

/** Parses a command-line value as JSON, falling back to a string. Throws USAGE. */
export function parsedValue(text: string): Json {
  const json = tryParseJson<Json>(text);
  assertNesting(json, 'USAGE', 'The value');
  return json === undefined ? text : json;
}
