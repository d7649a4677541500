import { LatticeError } from '../../core/errors/index.ts';
import { escapeMeasurement, escapeName, quoteString } from '../../core/store-client/index.ts';
import type { FieldType } from '../engine/index.ts';
import type { SelectStatement, Target } from './ast.ts';
import { databaseOf, policyOf, type QueryContext } from './context.ts';
import type { ResultValue, StatementResult } from './result.ts';
import { selectTable } from './select/index.ts';

const LINES_PER_WRITE = 10_000;

/** SELECT … INTO: writes each row as a point, and answers how many. What is null is left out. */
export async function selectInto(
  statement: SelectStatement,
  target: Target,
  context: QueryContext,
): Promise<StatementResult> {
  const database = databaseOf(context, target.database);
  const policy = policyOf(context, database, target.policy);
  const { columns, rows } = await selectTable(statement, context);
  let written = 0;
  let lines: string[] = [];
  const flush = async (): Promise<void> => {
    if (lines.length === 0) return;
    const body = Buffer.from(lines.join('\n'));
    lines = [];
    const outcome = await context.engine.write({ database: database.name, policy: policy.name, body, stampUnitNs: 1n });
    const fault = outcome.dropReason ?? outcome.malformed[0];
    if (fault !== undefined)
      throw new LatticeError('STORE_REJECTED', `partial write: ${fault} dropped=${outcome.dropped}`);
  };
  for (const row of rows) {
    const fields = row.values.flatMap((value, at) => {
      const { name, kind } = columns[at] as (typeof columns)[number];
      return value === null ? [] : [`${escapeName(name)}=${formatValue(value, kind)}`];
    });
    if (fields.length === 0) continue;
    const tags = Object.entries(row.tags.values).filter(([, value]) => value !== '');
    const key = [
      escapeMeasurement(target.name ?? row.name),
      ...tags.map(([tag, value]) => `${escapeName(tag)}=${escapeName(value)}`),
    ].join(',');
    lines.push(`${key} ${fields.join(',')} ${row.timeNs}`);
    written++;
    if (lines.length >= LINES_PER_WRITE) await flush();
  }
  await flush();
  return { series: [{ name: 'result', columns: ['time', 'written'], values: [[0n, written]], isTimed: true }] };
}

function formatValue(value: Exclude<ResultValue, null>, kind: FieldType | undefined): string {
  if (typeof value === 'string') return quoteString(value);
  return kind === 'integer' ? `${value}i` : String(value);
}
