import { MEASUREMENTS } from '../../core/protocol/index.ts';
import type { Expr, SelectStatement } from './ast.ts';
import { databaseOf, type QueryContext } from './context.ts';
import { parseQuery } from './parser.ts';
import { select } from './select/index.ts';

/** Keeps the timestamps of two deletions in one millisecond distinct. */
let deletions = 0;

/**
 * Runs a user's deletion of readings and records their number, by which `lattice status` distinguishes it from a loss. A gateway
 * deletes only readings that it has written elsewhere, which do not count.
 */
export async function countDeleted(
  where: Expr | undefined,
  { output: _, ...context }: QueryContext,
  remove: () => Promise<void>,
): Promise<void> {
  const database = databaseOf(context, undefined);
  const hasReadings = database.defaultPolicy?.measurement(MEASUREMENTS.reading)?.fields.has('tq');
  if (context.query.hasPriority || !hasReadings) return remove();
  const [count] = parseQuery(`SELECT count("tq"), count("seq") FROM "${MEASUREMENTS.reading}"`) as [SelectStatement];
  const { series } = await select({ ...count, ...(where && { where }) }, { ...context, policy: undefined });
  const [, readings, numbered] = series?.[0]?.values[0] ?? [];
  await remove();
  if (!readings) return;
  const timeNs = context.nowNs + BigInt(deletions++ % 1_000_000);
  const body = Buffer.from(`${MEASUREMENTS.deletion} readings=${readings}i,numbered=${numbered ?? 0}i ${timeNs}`);
  await context.engine.write({ database: database.name, body, stampUnitNs: 1n, isOld: true });
}
