import { readFile } from 'node:fs/promises';
import { basename } from 'node:path';
import { decodeText } from '../../../core/base/bytes/index.ts';
import { LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { SOURCE_CHARS_MAX } from '../../../core/inputs/config.ts';

export type RuleOptions = { codec?: string; proto?: string; hex?: boolean } & Record<string, unknown>;

/** The parts of a rule that the options give, with the text of the files that they name. Throws USAGE. */
export async function ruleOf(options: RuleOptions): Promise<Record<string, unknown>> {
  const { device, metric, time, pick, rename, scale, offset, unit: units, message, encoding, port } = options;
  const format = options['ignore'] ? 'ignore' : options['format'];
  const given = { device, format, metric, time, pick, rename, scale, offset, units, message, encoding, port };
  const rule = Object.fromEntries(Object.entries(given).filter(([, value]) => value !== undefined));
  const path = options.codec ?? options.proto;
  if (path === undefined) return rule;
  const text = await readFile(path)
    .then(decodeText)
    .catch((error: unknown) => {
      throw new LatticeError('USAGE', `Cannot read ${path}: ${messageOf(error)}`);
    });
  if (text.length > SOURCE_CHARS_MAX) throw new LatticeError('USAGE', `${path} is larger than 512 KiB.`);
  return { ...rule, [options.codec ? 'codec' : 'proto']: text, file: basename(path) };
}

/** Parses bytes as `01A7`, `0x01a7`, `01 a7` or `01:a7`. Throws USAGE. */
export function hexBytes(text: string): Buffer {
  const digits = text.replace(/\b0x|[\s:,-]/gi, '');
  if (/^(?:[\da-f]{2})+$/i.test(digits)) return Buffer.from(digits, 'hex');
  throw new LatticeError(
    'USAGE',
    '--hex needs a payload in hex, such as 01A7. If the device sends hex, use --encoding.',
  );
}
