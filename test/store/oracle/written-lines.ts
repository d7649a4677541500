import { ask, sendLines } from '../servers.ts';

/** influxd takes a measurement with two backslashes in its name and does not find it again. */
export function hasDoubleBackslashInName(line: string): boolean {
  return /^[^, ]*\\\\/.test(line);
}

/**
 * Whether text stands between a closing quote and the next field. influxd takes the line and cuts the ends off the whole,
 * so that `"on"x` becomes `on"`; the embedded store refuses it.
 */
export function hasTextBehindQuote(line: string): boolean {
  return /="(?:[^"\\]|\\.)*"[^, ]/.test(line);
}

/** Writes lines in one request and says which of them the server refused, as it quotes them. */
export async function writeLines(url: string, db: string, lines: readonly string[]) {
  const { status, text } = await sendLines(url, db, lines.join('\n'));
  const message = text === '' ? '' : (JSON.parse(text) as { error: string }).error;
  return { status, refused: [...message.matchAll(/unable to parse '(.*)': /g)].map(([, line]) => line) };
}

/** Stamps that the server made are of the last minutes. */
const RECENT_NS = 600_000_000_000;

interface Series {
  name: string;
  columns: string[];
  values: (string | number | boolean | null)[][];
}

/** What a database holds: each series as a text, with the types of its fields. */
export async function readLines(url: string, db: string): Promise<string[]> {
  const q = 'SHOW FIELD KEYS; SELECT * FROM /./ GROUP BY *';
  const { results } = JSON.parse((await ask(url, { q, db, epoch: 'ns' })).text) as { results: { series?: Series[] }[] };
  const nowNs = Date.now() * 1_000_000;
  return results.flatMap(({ series = [] }) =>
    series.map(({ columns, values, ...labels }) => {
      const cells = values.map((row) =>
        columns.flatMap((column, at) => {
          const value = row[at] ?? null;
          const isRecent = at === 0 && Math.abs(nowNs - Number(value)) < RECENT_NS;
          return value === null ? [] : [`${column}=${isRecent ? 'now' : JSON.stringify(value)}`];
        }),
      );
      return JSON.stringify({ ...labels, cells });
    }),
  );
}

const LINES_PER_REQUEST = 100;

/** Lines in groups that go into one request each. An open quote swallows what follows, so it comes last in its group. */
export function groupLines(lines: readonly string[]): string[][] {
  const open = lines.filter(hasOpenQuote);
  const closed = lines.filter((line) => !hasOpenQuote(line));
  const groups = Math.max(open.length, Math.ceil(closed.length / LINES_PER_REQUEST));
  return Array.from({ length: groups }, (_, group) => [
    ...closed.filter((_line, at) => at % groups === group),
    ...open.slice(group, group + 1),
  ]);
}

function hasOpenQuote(line: string): boolean {
  const fields = line.slice(line.search(/(?<!\\) /) + 1).replace(/\\./g, '');
  return fields.split('"').length % 2 === 0;
}
