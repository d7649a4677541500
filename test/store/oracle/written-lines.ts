import { ask, sendLines } from '../servers.ts';

/** influxd accepts a measurement name with two backslashes, but cannot query it afterwards. */
export function hasDoubleBackslashInName(line: string): boolean {
  return /^[^, ]*\\\\/.test(line);
}

/**
 * Whether text follows a closing quote. influxd accepts the line and strips the first and last character, so that `"on"x` becomes
 * `on"`. The embedded store rejects it.
 */
export function hasTextBehindQuote(line: string): boolean {
  return /="(?:[^"\\]|\\.)*"[^, ]/.test(line);
}

/** Writes lines in one request and returns the rejected ones, as the server quotes them. */
export async function writeLines(url: string, db: string, lines: readonly string[]) {
  const { status, text } = await sendLines(url, db, lines.join('\n'));
  const message = text === '' ? '' : (JSON.parse(text) as { error: string }).error;
  return { status, refused: [...message.matchAll(/unable to parse '(.*)': /g)].map(([, line]) => line) };
}

/** Timestamps within this time of now are taken as assigned by the server, and are masked before comparing. */
const RECENT_NS = 600_000_000_000;

interface Series {
  name: string;
  columns: string[];
  values: (string | number | boolean | null)[][];
}

/** A database's contents as text: each series, and the field types. */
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

/** Splits lines into one group per request. An unclosed quote swallows later lines, so it goes last in its group. */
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
