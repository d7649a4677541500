import { quoteIdentifier } from '../../../core/clients/store-client/influxql-quoting.ts';
import { whereOf } from '../../../core/clients/store-client/influxql-reader.ts';
import type { EngineReader, MetricRange } from '../../../core/clients/store-client/reader.ts';
import { textField } from '../../../core/protocol/index.ts';

/** Limits the response for a text that differs in every reading, such as a timestamp. */
export const TEXTS_MAX = 10_000;

/** Each bucket's distinct texts, with the latest last; oldest bucket first. A store without InfluxQL keeps no text. */
export async function readTexts(
  reader: EngineReader,
  range: MetricRange,
  bucketMs: number,
): Promise<[number, string[]][]> {
  const rest = `FROM ${quoteIdentifier(range.measurement)} ${whereOf(range)} GROUP BY time(${bucketMs}ms) fill(none)`;
  const found = new Map<number, Set<string>>();
  for (const part of ['distinct', 'last']) {
    const statement = `SELECT ${part}(${quoteIdentifier(textField(range.metric))}) ${rest} ORDER BY time DESC LIMIT ${TEXTS_MAX}`;
    for (const [timeMs, text] of ((await reader.query?.(statement))?.[0]?.values ?? []) as [number, string][]) {
      const texts = found.get(timeMs) ?? new Set();
      texts.delete(text);
      found.set(timeMs, texts.add(text));
    }
  }
  return [...found].sort(([one], [other]) => one - other).map(([timeMs, texts]) => [timeMs, [...texts]]);
}
