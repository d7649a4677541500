// biome-ignore-all lint/style/noRestrictedGlobals: parses and formats timestamps, and reads no clock.
/*
 * An export has milliseconds, but a stored timestamp also has a sub-millisecond part that keeps readings distinct. Written as they are, a
 * site's own readings would therefore be stored twice.
 */

import { quoteIdentifier, type Series } from '../clients/store-client/index.ts';
import { encodeLine } from '../inputs/line-protocol/encode.ts';
import { type FieldValue, type ParsedLine, parseLines } from '../inputs/line-protocol/index.ts';

const PAGE_ROWS = 10_000;
const NS_PER_MS = 1_000_000n;

/** Runs InfluxQL in the site's database, with times in RFC 3339. */
export type Select = (statement: string) => Promise<Series | undefined>;
/** One metric's values within one millisecond, by timestamp. */
type Values = Map<bigint, FieldValue>;

/**
 * Gives each value the timestamp of a stored one of the same metric and millisecond, preferably an equal one. Equal values are omitted,
 * unless `keepsEqual`. Each line must have one field.
 */
export async function atStoredTimes(lines: string, select: Select, keepsEqual: boolean): Promise<string> {
  const series = new Map<string, { key: string; field: string; byMs: Map<number, Values> }>();
  const line = ({ key, names: [field = ''], values: [value = 0], stamp = 0n }: ParsedLine): undefined => {
    const { byMs } = series.getOrInsertComputed(`${key} ${field}`, () => ({ key, field, byMs: new Map() }));
    byMs.getOrInsertComputed(Number(stamp / NS_PER_MS), () => new Map()).set(stamp, value);
  };
  parseLines(Buffer.from(lines), { line, malformed() {} });
  const placed: unknown[] = [];
  for (const { key, field: guessed, byMs } of series.values()) {
    let [field, all] = [guessed, await storedValues(key, guessed, byMs, select)];
    // `x_text` in an export may be the field `x_text` or `x_text_text`, so the one that already holds these texts wins.
    const other = guessed.endsWith('_text_text') ? guessed.slice(0, -5) : `${guessed}_text`;
    if (all.size === 0 && guessed.endsWith('_text') && !series.has(`${key} ${other}`)) {
      const found = await storedValues(key, other, byMs, select);
      const isSame = [...found].every(([ms, values]) =>
        [...values.values()].every((text) => [...byMs.get(ms)!.values()].includes(text)),
      );
      if (found.size > 0 && isSame) [field, all] = [other, found];
    }
    const add = (value: FieldValue, timeNs: bigint) =>
      placed.push(encodeLine(key, { fields: { [field]: value }, timeNs }));
    for (const [ms, values] of byMs) {
      const stored: Values = all.get(ms) ?? new Map();
      const unmatched = Map.groupBy(stored.keys(), (timeNs) => String(stored.get(timeNs)));
      const changed = [...values.values()].filter((value) => {
        const timeNs = unmatched.get(String(value))?.shift();
        if (timeNs !== undefined && keepsEqual) add(value, timeNs);
        return timeNs === undefined;
      });
      const times = [...unmatched.values()].flat();
      for (let timeNs = BigInt(ms) * NS_PER_MS; times.length < changed.length; timeNs++)
        if (!stored.has(timeNs)) times.push(timeNs);
      for (const [at, value] of changed.entries()) add(value, times[at] as bigint);
    }
  }
  return placed.join('\n');
}

async function storedValues(key: string, field: string, wanted: Map<number, Values>, select: Select) {
  const [stored, timesMs] = [new Map<number, Values>(), [...wanted.keys()].sort((one, other) => one - other)];
  const where = `time < ${(timesMs.at(-1) as number) + 1}ms${key.replace(/(?:^reading)?,(\w+)=([^,]+)/g, ` AND "$1"::tag = '$2'`)}`;
  for (let timeNs = BigInt(timesMs[0] as number) * NS_PER_MS - 1n; ;) {
    const page = await select(
      `SELECT ${quoteIdentifier(field)}::field FROM "reading" WHERE ${where} AND time > ${timeNs} LIMIT ${PAGE_ROWS}`,
    );
    for (const [time, value] of page?.values ?? []) {
      const ms = Date.parse(String(time));
      timeNs = BigInt(ms) * NS_PER_MS + BigInt(String(time).slice(23, -1).padEnd(6, '0'));
      if (wanted.has(ms)) stored.getOrInsertComputed(ms, () => new Map()).set(timeNs, value as FieldValue);
    }
    if (page?.values.length !== PAGE_ROWS) return stored;
  }
}
