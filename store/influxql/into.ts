import { LatticeError } from '../../core/base/errors/index.ts';
import { escapeMeasurement, escapeName, quoteString } from '../../core/clients/store-client/index.ts';
import type { FieldType } from '../engine/index.ts';
import type { SelectStatement, Target } from './ast.ts';
import { databaseOf, policyOf, type QueryContext } from './context.ts';
import type { ResultValue, StatementResult } from './result.ts';
import { type Row, type Selection, withSelection } from './select/index.ts';
import { rowBytes } from './sizes.ts';
import { measurementsOf } from './sources.ts';

const CHARACTERS_PER_WRITE = 1024 * 1024;

/** SELECT … INTO: writes each row as a point, skipping nulls, and returns the count. */
export function selectInto(
  statement: SelectStatement,
  target: Target,
  context: QueryContext,
): Promise<StatementResult> {
  const database = databaseOf(context, target.database);
  const home = { database: database.name, policy: policyOf(context, database, target.policy).name };
  const write = async (body: Buffer): Promise<void> => {
    const outcome = await context.engine.write({ ...home, body, stampUnitNs: 1n });
    const fault = outcome.dropReason ?? outcome.malformed[0];
    if (fault !== undefined)
      throw new LatticeError('STORE_REJECTED', `partial write: ${fault} dropped=${outcome.dropped}`);
  };
  return withSelection(statement, context, async (selection) => {
    const { batches, reader, columns } = selection;
    // Writes are deferred if the statement could otherwise read its own output.
    const isDeferred = readsTarget(statement, { ...target, ...home }, context);
    const bodies: Buffer[] = [];
    let lines = '';
    let written = 0;
    for await (const rows of batches) {
      const bytes = rows.reduce((sum, row) => sum + rowBytes(row.values), 0);
      reader.hold(bytes);
      for (const row of rows) {
        const line = lineOf(row, columns, target.name ?? row.name);
        if (line === undefined) continue;
        lines += line;
        written++;
        if (lines.length < CHARACTERS_PER_WRITE) continue;
        if (isDeferred) {
          reader.hold(lines.length);
          bodies.push(Buffer.from(lines));
        } else await write(Buffer.from(lines));
        lines = '';
      }
      reader.hold(-bytes);
    }
    if (lines !== '') bodies.push(Buffer.from(lines));
    for (const body of bodies) await write(body);
    const series = [{ name: 'result', columns: ['time', 'written'], values: [[0n, written]], isTimed: true }];
    return { series, ...selection.messages() };
  });
}

function readsTarget({ sources }: SelectStatement, target: Target, context: QueryContext): boolean {
  return sources.some((source) => {
    if (source.type === 'subquery') return readsTarget(source.statement, target, context);
    const database = databaseOf(context, source.database);
    if (database.name !== target.database || policyOf(context, database, source.policy).name !== target.policy)
      return false;
    return measurementsOf(context, source).some(({ name }) => name === (target.name ?? name));
  });
}

/** Undefined for a row of nulls. */
function lineOf(row: Row, columns: Selection['columns'], measurement: string): string | undefined {
  const fields = row.values.flatMap((value, at) => {
    const { name, kind } = columns[at] as (typeof columns)[number];
    return value === null ? [] : [`${escapeName(name)}=${formatValue(value, kind)}`];
  });
  if (fields.length === 0) return undefined;
  const tags = Object.entries(row.tags.values).filter(([, value]) => value !== '');
  const key = [
    escapeMeasurement(measurement),
    ...tags.map(([tag, value]) => `${escapeName(tag)}=${escapeName(value)}`),
  ];
  return `${key.join(',')} ${fields.join(',')} ${row.timeNs}\n`;
}

function formatValue(value: Exclude<ResultValue, null>, kind: FieldType | undefined): string {
  if (typeof value === 'string') return quoteString(value);
  return kind === 'integer' ? `${value}i` : String(value);
}
