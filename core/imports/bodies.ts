import { LatticeError } from '../base/errors/index.ts';
import { isDerived } from '../protocol/index.ts';
import type { TimestampScaler } from './sources.ts';

/** Part of an import: a DDL statement, or lines for one database and policy. */
export type ImportPiece =
  | { type: 'statement'; text: string }
  | {
      type: 'lines';
      text: string;
      lines: number;
      database: string | undefined;
      policy: string | undefined;
      /** Set for lines converted to readings. They go to the site's database, whatever the export's CONTEXT comments say. */
      isReadings?: true;
      /** Set for lines from an export whose timestamps are rounded to milliseconds; see `atStoredTimes`. */
      isRounded?: true;
    };

const BODY_CHARACTERS = 1024 * 1024;
const OPEN_BODY_CHARACTERS_MAX = 16 * BODY_CHARACTERS;
const CONTEXT = /^# ?CONTEXT-(DATABASE|RETENTION-POLICY): ?(.*)$/;
const SECTION = /^# ?(DDL|DML)\s*$/;

/**
 * Splits an export into request bodies of about 1 MiB. Statements follow `# DDL`, points follow `# DML`, and CONTEXT comments
 * name their database and policy. A file without markers holds only points. The input is single lines without LF, or batches of
 * lines with their line ends.
 */
export async function* bodiesOf(
  input: AsyncIterable<string | string[]>,
  scaler?: TimestampScaler,
): AsyncGenerator<ImportPiece> {
  let isDefinition = false;
  let database: string | undefined;
  let policy: string | undefined;
  let lines: string[] = [];
  let characters = 0;
  let isInText = false;
  let isExport = false;
  let number = 0;
  let pointStart = 0;
  const take = (): ImportPiece[] => {
    if (lines.length === 0) return [];
    const piece = {
      type: 'lines' as const,
      text: lines.join('').replace(/\n$/, ''),
      lines: lines.length,
      database,
      policy,
    };
    lines = [];
    characters = 0;
    return [piece];
  };
  for await (const batch of input) {
    for (const raw of typeof batch === 'string' ? [`${batch}\n`] : batch) {
      number++;
      if (!isInText) pointStart = number;
      const line: string = isInText ? raw.trimEnd() : raw.trimEnd().replace(/^[\uFEFF \t]+/, '');
      if (!isInText && line.startsWith('#')) {
        const section = SECTION.exec(line)?.[1];
        const context = CONTEXT.exec(line);
        if (section === undefined && context === null) continue;
        yield* take();
        isExport = true;
        if (section !== undefined) isDefinition = section === 'DDL';
        else if (context?.[1] === 'DATABASE') database = context[2];
        else policy = context?.[2];
        continue;
      }
      if (isDefinition) {
        if (line !== '') yield { type: 'statement', text: line };
        continue;
      }
      if (line === '' && !isInText) continue;
      // Skips measurements that are computed from readings, such as consumption. They are recomputed after the import, since the file's
      // figures may not match the readings that the store ends up with.
      if (!isInText && isDerived(line.slice(0, line.indexOf(',')))) continue;
      characters += raw.length;
      // A string value may contain line breaks; a body must not end inside one.
      isInText = leavesTextOpen(line, isInText);
      const open = number === pointStart ? raw.trimStart() : raw;
      lines.push(isInText ? open : `${scaler?.scale(line, number, isExport) ?? line}\n`);
      if (characters >= BODY_CHARACTERS && !isInText) yield* take();
      if (characters > OPEN_BODY_CHARACTERS_MAX)
        throw new LatticeError('FILE_INVALID', `The quote in line ${pointStart} is not closed within 16 MiB.`);
    }
  }
  yield* take();
}

/** Whether a line ends inside a string value. Only a quote after a field's `=` opens one; quotes in names and tags are literal. */
function leavesTextOpen(line: string, isInText: boolean): boolean {
  if (!line.includes('"')) return isInText;
  const before = isInText ? /^(?:[^"\\]|\\.)*"/ : /^(?:[^ \\]|\\.)* /;
  const found = before.exec(line);
  if (found === null) return isInText;
  return line
    .slice(found[0].length)
    .replace(/="(?:[^"\\]|\\.)*"/g, '')
    .includes('="');
}
