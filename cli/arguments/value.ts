import type { Json } from '../../core/protocol/index.ts';

/** A value from the command line: JSON where it can be read as such, else text. */
export function parsedValue(text: string): Json {
  try {
    return JSON.parse(text) as Json;
  } catch {
    return text;
  }
}
