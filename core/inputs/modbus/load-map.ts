import { readFileSync, statSync } from 'node:fs';
import { decodeText } from '../../base/bytes/index.ts';
import { parseConfig } from '../../base/config/index.ts';
import { LatticeError, messageOf } from '../../base/errors/index.ts';
import { type RegisterMap, registerMapSchema } from './map.ts';
import { SHIPPED_MAPS } from './shipped-maps.ts';

const FILE_BYTES_MAX = 256 * 1_024;

/** A shipped map by its name, or else a YAML or JSON file. Throws CONFIG_UNREADABLE or CONFIG_INVALID. */
export function loadMap(nameOrFile: string): RegisterMap {
  const name = nameOrFile.toLowerCase();
  if (Object.hasOwn(SHIPPED_MAPS, name)) return SHIPPED_MAPS[name] as RegisterMap;
  let text: string;
  try {
    if (statSync(nameOrFile).size > FILE_BYTES_MAX) throw new Error(`a map has at most ${FILE_BYTES_MAX / 1_024} KiB`);
    text = decodeText(readFileSync(nameOrFile));
  } catch (cause) {
    throw new LatticeError('CONFIG_UNREADABLE', `${nameOrFile}: ${messageOf(cause)}.`, {
      cause,
      remedy: `Give a YAML file, or a shipped map: ${Object.keys(SHIPPED_MAPS).join(', ')}.`,
    });
  }
  return parseConfig(text, registerMapSchema, nameOrFile, 'CONFIG_INVALID', { withLines: true });
}
