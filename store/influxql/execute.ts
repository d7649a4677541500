import { LatticeError } from '../../core/base/errors/index.ts';
import { MEASUREMENTS } from '../../core/protocol/index.ts';
import { DEFAULT_POLICY } from '../engine/index.ts';
import { showGrants, showQueries, showUsers } from './administration.ts';
import type { PolicyOptions, Statement } from './ast.ts';
import { showCardinality } from './cardinality.ts';
import { databaseOf, policyOf, type QueryContext } from './context.ts';
import { countDeleted } from './count-deleted.ts';
import { selectInto } from './into.ts';
import { withReader } from './reader.ts';
import { removePoints } from './remove.ts';
import type { StatementResult } from './result.ts';
import { select } from './select/index.ts';
import { showContents, showDatabases, showPolicies } from './show.ts';
import { viewsIn } from './sources.ts';
import { openViews } from './views/index.ts';

/** SHOW statements about other users, which require write access. */
const CONFIDENTIAL: ReadonlySet<Statement['type']> = new Set(['showUsers', 'showGrants', 'showQueries']);

export function isReadOnly(statement: Statement): boolean {
  if (statement.type === 'select') return statement.target === undefined;
  return statement.type.startsWith('show') && !CONFIDENTIAL.has(statement.type);
}

/** Runs one statement. Throws QUERY_SYNTAX, QUERY_UNSUPPORTED, QUERY_LIMIT, STORE_NOT_FOUND. */
export async function executeStatement(statement: Statement, context: QueryContext): Promise<StatementResult> {
  if (viewsIn(statement).length === 0) return execute(statement, context);
  return withReader(context, async (reader) =>
    execute(statement, { ...context, views: await openViews(statement, context, reader) }),
  );
}

async function execute(statement: Statement, context: QueryContext): Promise<StatementResult> {
  switch (statement.type) {
    case 'select':
      return statement.target === undefined
        ? select(statement, context)
        : selectInto(statement, statement.target, context);
    case 'showDatabases':
      return showDatabases(context);
    case 'showPolicies':
      return showPolicies(statement.database, context);
    case 'showMeasurements':
    case 'showTagKeys':
    case 'showTagValues':
    case 'showFieldKeys':
    case 'showSeries':
      return showContents(statement, context);
    case 'showCardinality':
      return showCardinality(statement, context);
    case 'showQueries':
      return showQueries(context);
    case 'showUsers':
      return showUsers(context);
    case 'showGrants':
      return showGrants(statement.username, context);
    default:
      await change(statement, context);
      return {};
  }
}

type Change = Exclude<Statement, { type: 'select' | `show${string}` }>;

const HOUR_NS = 3_600_000_000_000n;

/** Throws QUERY_SYNTAX for less than an hour, as influxd does: such a policy would delete data almost at once. */
function assertDuration({ durationNs = 0n }: PolicyOptions): void {
  if (durationNs === 0n || durationNs >= HOUR_NS) return;
  throw new LatticeError('QUERY_SYNTAX', 'retention policy duration must be at least 1h0m0s');
}

/** influxd's naming rule, applied only to new names so that existing ones stay usable. Throws QUERY_SYNTAX. */
function assertName(name: string): void {
  const isPrintable = /^[\p{L}\p{M}\p{N}\p{P}\p{S} ]+$/u.test(name);
  if (!isPrintable || /^\.\.?$|[/\\]/.test(name)) throw new LatticeError('QUERY_SYNTAX', 'invalid name');
}

async function change(statement: Change, context: QueryContext): Promise<void> {
  const { engine } = context;
  switch (statement.type) {
    case 'createDatabase':
      await createDatabase(statement, context);
      break;
    case 'dropDatabase':
      await engine.dropDatabase(statement.name);
      break;
    case 'dropMeasurement': {
      const drop = (): Promise<void> => engine.dropMeasurement(databaseOf(context, undefined).name, statement.name);
      await (statement.name === MEASUREMENTS.reading ? countDeleted(undefined, context, drop) : drop());
      break;
    }
    case 'delete':
    case 'dropSeries':
      await removePoints(statement, context);
      break;
    case 'killQuery':
      context.running.kill(statement.id);
      break;
    case 'createPolicy':
      await createPolicy(statement, context);
      break;
    case 'alterPolicy':
      assertDuration(statement);
      policyOf(context, databaseOf(context, statement.database), statement.name);
      await engine.alterPolicy(statement.database, statement.name, statement);
      break;
    case 'dropPolicy':
      if (databaseOf(context, statement.database).policy(statement.name) !== undefined) {
        await engine.dropPolicy(statement.database, statement.name);
      }
      break;
  }
}

async function createDatabase(
  statement: Extract<Statement, { type: 'createDatabase' }>,
  { engine }: QueryContext,
): Promise<void> {
  const { name, policy } = statement;
  const known = engine.database(name);
  const policyName = policy?.name || DEFAULT_POLICY;
  if (known === undefined) assertName(name);
  if (known?.policy(policyName) === undefined) assertName(policyName);
  assertDuration(policy ?? {});
  if (policy !== undefined && known !== undefined && known.policies.length > 0) {
    const current = known.defaultPolicy;
    if (current?.name !== policyName || (policy.durationNs ?? current.durationNs) !== current.durationNs) {
      throw new LatticeError('QUERY_SYNTAX', 'retention policy conflicts with an existing policy');
    }
  }
  // Creates the database even if it exists, since a member of the store group may lack it.
  await engine.createDatabase(name);
  if (policy === undefined || (known !== undefined && known.policies.length > 0)) return;
  if (known === undefined && policyName === DEFAULT_POLICY) await engine.alterPolicy(name, policyName, policy);
  else {
    await engine.createPolicy(name, policyName, { ...policy, isDefault: true });
    if (known === undefined) await engine.dropPolicy(name, DEFAULT_POLICY);
  }
}

async function createPolicy(
  statement: Extract<Statement, { type: 'createPolicy' | 'alterPolicy' }>,
  context: QueryContext,
): Promise<void> {
  assertDuration(statement);
  const known = databaseOf(context, statement.database).policy(statement.name);
  if (known === undefined) {
    assertName(statement.name);
    await context.engine.createPolicy(statement.database, statement.name, statement);
    return;
  }
  const isSame =
    known.durationNs === (statement.durationNs ?? 0n) && known.isDefault === (statement.isDefault ?? false);
  if (!isSame) throw new LatticeError('QUERY_SYNTAX', 'retention policy already exists');
}
