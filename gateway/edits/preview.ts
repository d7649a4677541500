import { bucketStart, HOUR_MS, type Span } from '../../core/base/time/index.ts';
import { quoteIdentifier, quoteLiteral, regexOfAny } from '../../core/clients/store-client/index.ts';
import {
  ALL_TIME,
  hasCondition,
  isWholeReading,
  matchesPattern,
  selectsField,
  selectsValue,
} from '../../core/history/index.ts';
import type { DeleteMatch } from '../../core/operations/edits.ts';
import { isRawField, rollupField, textField, unicodeForms } from '../../core/protocol/index.ts';
import type { Deletion } from './log.ts';
import { devicesIn, endMsOf, fieldsIn, levelsIn, type Reader, sourceOf } from './queries.ts';

const SAMPLES = 3;
const WINDOWS = 400;
const COUNT_SUFFIX = rollupField('', 'count');

/** What a deletion would remove, for each metric or for whole readings, and the names that could have been meant. */
export async function previewDeletion(store: Reader, site: string, deletion: Omit<Deletion, 'id'>) {
  const { fromMs, toMs } = deletion;
  const hasHours = (await levelsIn(store, new AbortController().signal)).includes('1h');
  const fields = new Map(await fieldsIn(store));
  for (const [name] of hasHours ? await fieldsIn(store, '1h') : []) {
    const metric = name.slice(0, -COUNT_SUFFIX.length);
    if (name.endsWith(COUNT_SUFFIX) && !fields.has(metric)) fields.set(metric, 'float');
  }
  const known = { devices: await devicesIn(store, site), metrics: [...fields.keys()] };
  const devices = known.devices.filter((name) => deletion.devices.some((pattern) => matchesPattern(pattern, name)));
  const matches: DeleteMatch[] = [];
  if (devices.length === 0) return { matches, known };
  const ofDevices = `"site" = ${quoteLiteral(site)} AND "device" =~ ${regexOfAny(devices)}`;
  const oldestMs = Math.min(toMs, (await endMsOf(store, ofDevices, 'ASC')) ?? toMs);
  const expiredMs = bucketStart(oldestMs, HOUR_MS);
  // A companion goes with its metric, and is not listed beside it.
  const isCompanion = (name: string): boolean =>
    !deletion.metrics?.includes(name) && (isRawField(name) || known.metrics.some((one) => textField(one) === name));
  const metrics = [...fields].filter(
    ([name, type]) =>
      selectsField(deletion, name) && !isCompanion(name) && !(hasCondition(deletion) && type === 'string'),
  );
  for (const metric of isWholeReading(deletion) ? [undefined] : metrics.map(([name]) => name)) {
    const column = (part?: 'count' | 'min' | 'max'): string =>
      metric === undefined ? '*' : quoteIdentifier(part ? rollupField(metric, part) : metric);
    const ofRange = `${ofDevices} AND time >= ${fromMs}ms`;
    const span: Span = [Math.max(fromMs, oldestMs), toMs];
    const isSearch = hasCondition(deletion) && fields.get(metric ?? '') === 'float';
    const where = `${ofDevices} AND ${during(isSearch ? await narrowed(store, column(), ofDevices, span, deletion) : [fromMs, toMs])}`;
    const raw = `FROM ${sourceOf()} WHERE ${where}${conditionOf(deletion, [column()])}`;
    const expired = `FROM ${sourceOf('1h')} WHERE ${ofRange} AND time < ${expiredMs}ms${conditionOf(deletion, [column('min'), column('max')])}`;
    const found = new Set<string>();
    const count = async (counted: string, rest: string): Promise<number> => {
      let total = 0;
      for (const { tags, values } of await store.query(`SELECT count(${counted}) ${rest} GROUP BY "device"`)) {
        found.add(tags?.['device'] ?? '');
        total += Math.max(...(values[0] ?? []).slice(1).map(Number));
      }
      return total;
    };
    const counts = {
      count: await count(column(), raw),
      expiredHours: hasHours ? await count(column('count'), expired) : 0,
    };
    if (found.size === 0) continue;
    const [first] = await store.query(`SELECT ${column()} ${raw} LIMIT ${SAMPLES}`);
    const [last] = await store.query(`SELECT ${column()} ${raw} ORDER BY time DESC LIMIT 1`);
    const samples = (first?.values ?? []).map((row) =>
      (first?.columns ?? [])
        .flatMap((name, at) => {
          if (at === 0 || row[at] === null || !fields.has(name) || !selectsField(deletion, name)) return [];
          return `${metric === undefined ? `${name}=` : ''}${JSON.stringify(row[at])}`;
        })
        .join(' '),
    );
    const [firstMs, lastMs] = [first, last].map((series) => series?.values[0]?.[0] as number | undefined);
    matches.push({ metric, devices: [...found], ...counts, firstMs, lastMs, samples });
  }
  return { matches, known };
}

/**
 * Converts `typed`, a metric name or pattern that the user entered, to the Unicode form in which the deletion's devices have stored it.
 * `typed` is kept if they have any value under exactly that form, even outside the deletion's range or condition, so that the deletion
 * cannot hit a separate metric whose name looks the same.
 */
export async function storedPattern(
  store: Reader,
  site: string,
  { atMs, devices }: Omit<Deletion, 'id'>,
  typed: string,
) {
  const forms = unicodeForms(typed);
  if (forms.length === 1) return typed;
  for (const form of forms) {
    const everything = { kind: 'delete' as const, atMs, summary: '', devices, metrics: [form], ...ALL_TIME };
    if ((await previewDeletion(store, site, everything)).matches.length > 0) return form;
  }
  return typed;
}

const during = ([fromMs, toMs]: Span): string => `time >= ${fromMs}ms AND time < ${toMs}ms`;

/**
 * Trims a time range to the windows whose minimum and maximum could include a value to delete. Those come cheaply from rollups, whereas a
 * condition on the value reads every row.
 */
async function narrowed(
  store: Reader,
  column: string,
  where: string,
  span: Span,
  deletion: Omit<Deletion, 'id'>,
): Promise<Span> {
  const { value = Number.NaN } = deletion;
  const widthMs = Math.max(1, Math.ceil((span[1] - span[0]) / WINDOWS / HOUR_MS)) * HOUR_MS;
  const windows = `WHERE ${where} AND ${during(span)} GROUP BY time(${widthMs}ms) fill(none)`;
  const [found] = await store.query(`SELECT min(${column}), max(${column}) FROM ${sourceOf()} ${windows}`);
  const starts = ((found?.values ?? []) as [number, number, number][]).flatMap(([ms, min, max]) =>
    selectsValue(deletion, min) || selectsValue(deletion, max) || (min < value && value < max) ? ms : [],
  );
  return [Math.max(span[0], starts[0] ?? span[1]), Math.min(span[1], (starts.at(-1) ?? span[1]) + widthMs)];
}

/** The InfluxQL condition for the values that a deletion selects, or else for those that it leaves. */
export function conditionOf(
  { value, above, below }: Omit<Deletion, 'id'>,
  columns: readonly string[],
  isSelected = true,
): string {
  const signs = isSelected ? { '=': value, '>': above, '<': below } : { '!=': value, '<=': above, '>=': below };
  const tests = Object.entries(signs).filter(([, limit]) => limit !== undefined);
  const terms = tests.flatMap(([sign, limit]) => columns.map((column) => `${column} ${sign} ${decimal(limit ?? 0)}`));
  return terms.length === 0 ? '' : ` AND (${terms.join(isSelected ? ' OR ' : ' AND ')})`;
}

/** InfluxQL has no exponents. */
function decimal(number: number): string {
  return number.toLocaleString('en', { useGrouping: false, minimumFractionDigits: 1, maximumFractionDigits: 100 });
}
