import type { TextFile } from '../../core/inputs/data-files/index.ts';
import { isObject } from '../../core/protocol/index.ts';

/*
 * Reads another system's JSON export as a table. Such an export holds each device's whole configuration, keys included, so only the
 * values that identify or describe a device are taken.
 */

const CHARACTERS_MAX = 256 * 1_024 ** 2;
/** Taken from a device's object, or from an object directly in it, such as `ids`. */
const DESCRIPTIVE = /^(?:device_id|dev_?eui|join_?eui|ieee_?addr(?:ess)?|vendor|manufacturer|brand_id|model_id)$/i;
const OWN = /^(?:device|(?:device_|friendly_)?name|id|kind|label|location|type)$/i;
/** Objects of the user's own keys and values. */
const ATTRIBUTES = ['attributes', 'tags'];

/** A cell is undefined if its device lacks the key, which keeps the value. */
export interface JsonRecord {
  line: number;
  cells: (string | undefined)[];
  width: number;
}

/** Reads a list of objects, an object that holds one, or objects that follow each other. Throws FILE_INVALID. */
export async function readJsonList({ lines, report }: TextFile): Promise<{ header: string[]; records: JsonRecord[] }> {
  let text = '';
  for await (const batch of lines) {
    text += batch.join('');
    if (text.length > CHARACTERS_MAX) throw report.error('the file exceeds the limit of 256 MiB; split it');
  }
  const devices = objectsIn(text).flatMap(([line, source]) => {
    try {
      const json: Record<string, unknown> = JSON.parse(source);
      const isDevice = Object.keys(json).some((key) => OWN.test(key) || DESCRIPTIVE.test(key) || key === 'ids');
      const list = isDevice ? undefined : Object.values(json).find(Array.isArray);
      return (list ?? [json]).filter(isObject).map((device) => ({ line, cells: cellsOf(device) }));
    } catch {
      // The parser's message quotes the text, which may hold a key.
      throw report.error('the object that starts here is not valid JSON', line);
    }
  });
  // A Zigbee network's list includes its own radio.
  const rows = devices.filter(({ cells }) => cells.get('type') !== 'Coordinator');
  const header = [...new Set(rows.flatMap(({ cells }) => [...cells.keys()]))];
  const records = rows.map(({ line, cells }) => ({
    line,
    cells: header.map((key) => cells.get(key)),
    width: header.length,
  }));
  return { header, records };
}

/** The outermost objects, each with the line on which it starts. The last may be unfinished. */
function objectsIn(text: string): [line: number, source: string][] {
  const found: [number, string][] = [];
  let [depth, line, start, startLine] = [0, 1, 0, 1];
  for (const { 0: token, index } of text.matchAll(/"(?:[^"\\\n]|\\.)*"?|[{}\n]/g)) {
    if (token === '\n') line++;
    else if (token === '{' && depth++ === 0) [start, startLine] = [index, line];
    else if (token === '}' && --depth <= 0) found.push([startLine, text.slice(start, index + 1)]);
  }
  return depth > 0 ? [...found, [startLine, text.slice(start)]] : found;
}

function cellsOf(device: Record<string, unknown>): Map<string, string> {
  const own = Object.entries(device);
  const nested = own.flatMap(([parent, value]) =>
    Object.entries(isObject(value) ? value : {}).filter(
      ([key]) => ATTRIBUTES.includes(parent) || DESCRIPTIVE.test(key),
    ),
  );
  const cells = new Map<string, string>();
  // Some firmware pads its model's name with NUL characters.
  for (const [key, value] of [...own.filter(([key]) => OWN.test(key) || DESCRIPTIVE.test(key)), ...nested])
    if (typeof value !== 'object' && !cells.has(key))
      cells.set(
        key,
        String(value)
          .replaceAll(/\p{Cc}+/gu, ' ')
          .trim(),
      );
  return cells;
}
