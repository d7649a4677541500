import type { Random } from '../../../core/base/random/index.ts';

/** Fields are named after their type, to avoid type conflicts between lines. */
const FIELDS: Readonly<Record<string, readonly string[]>> = {
  f: ['1', '-1.5', '0.25', '1e3', '-2.5E-3', '007', '.5', '3.', '123456789012345678901234567890'],
  i: ['1i', '-7i', '0i', '9223372036854775807i', '9223372036854775808i'],
  s: ['"text"', '""', '"a, b=c"', '"quote \\" in"', '"back\\\\slash"', '"日本 😀"'],
  b: ['t', 'F', 'true', 'False', 'TRUE'],
};
const NAMES = ['', 'x', '\\ y', '\\,z', '\\=w', 'é', '"q"', '\\v'];
const VALUES = ['a', 'b\\ c', 'd\\,e', 'f\\=g', '"h"', 'ü', '\\i', '1'];
const STAMPS = [' 1', ' 1234567890', ' -5', '  7', ' 9 ', ' 9223372036854775806', ' 0'];
/** Characters for corrupting a line: all those with a meaning in line protocol. */
const CHARACTERS = [...', =,\\i.-+eEtfTu09#N_:\t', 'é', ' '];

/** Generates line protocol, with about half of the lines corrupted in one to three places. Each has its own measurement. */
export function generateLines(random: Random, count: number): string[] {
  return Array.from({ length: count }, (_, at) => {
    const line = soundLine(random);
    const damages = random.below(2) === 0 ? 0 : 1 + random.below(3);
    return `m${at}_${damage(line, damages, random)}`;
  });
}

function soundLine(random: Random): string {
  const pick = (options: readonly string[]): string => options[random.below(options.length)] as string;
  const tags = Array.from({ length: random.below(4) }, () => `,${pick(['a', 'b', 'c'])}${pick(NAMES)}=${pick(VALUES)}`);
  const fields = Array.from({ length: 1 + random.below(3) }, () => {
    const type = pick(Object.keys(FIELDS));
    return `${type}${pick(NAMES)}=${pick(FIELDS[type] as string[])}`;
  });
  return `${pick(NAMES)}${tags.join('')} ${fields.join(',')}${pick(STAMPS)}`;
}

function damage(line: string, damages: number, random: Random): string {
  const characters = [...line];
  for (let left = damages; left > 0; left--) {
    const at = random.below(characters.length + 1);
    const character = CHARACTERS[random.below(CHARACTERS.length)] as string;
    // Insert, delete or replace a character.
    const isPut = random.below(3);
    characters.splice(at, isPut === 0 ? 0 : 1, ...(isPut === 1 ? [] : [character]));
  }
  return characters.join('');
}
