import { tryParseJson } from '../../core/bytes/index.ts';
import { assertNesting } from '../../core/errors/index.ts';
import type { Json } from '../../core/protocol/index.ts';

/** A value from the command line: JSON where it can be read as such, else text. Throws USAGE. */
export function parsedValue(text: string): Json {
  const json = tryParseJson<Json>(text);
  assertNesting(json, 'USAGE', 'The value');
  return json === undefined ? text : json;
}
