import { isUtf8 } from 'node:buffer';
import { readFileSync, statSync } from 'node:fs';
import { parseConfig } from '../config/index.ts';
import { LatticeError, messageOf } from '../errors/index.ts';
import { type RegisterMap, registerMapSchema } from './map.ts';
import { SHIPPED_MAPS } from './shipped-maps.ts';

const FILE_BYTES_MAX = 256 * 1_024;

/** A shipped map by its name, or else a YAML or JSON file. Throws CONFIG_UNREADABLE or CONFIG_INVALID. */
export function loadMap(nameOrFile: string): RegisterMap {
  const name = nameOrFile.toLowerCase();
  if (Object.hasOwn(SHIPPED_MAPS, name)) return SHIPPED_MAPS[name] as RegisterMap;
  let bytes: Buffer;
  try {
    if (statSync(nameOrFile).size > FILE_BYTES_MAX) throw new Error(`a map has at most ${FILE_BYTES_MAX / 1_024} KiB`);
    bytes = readFileSync(nameOrFile);
  } catch (cause) {
    throw new LatticeError('CONFIG_UNREADABLE', `${nameOrFile}: ${messageOf(cause)}.`, {
      cause,
      remedy: `Give a YAML file, or a shipped map: ${Object.keys(SHIPPED_MAPS).join(', ')}.`,
    });
  }
  const text = textOf(bytes).replace(/\r\n?/g, '\n');
  return parseConfig(text, registerMapSchema, nameOrFile, 'CONFIG_INVALID', { withLines: true });
}

/** Windows editors also save UTF-16, or Latin-1 for a unit such as °C. */
function textOf(bytes: Buffer): string {
  const mark = bytes.toString('hex', 0, 2);
  if (mark === 'fffe' || mark === 'feff')
    return new TextDecoder(mark === 'fffe' ? 'utf-16le' : 'utf-16be').decode(bytes);
  return bytes.toString(isUtf8(bytes) ? 'utf8' : 'latin1');
}
