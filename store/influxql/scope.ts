import type { ScopeView } from '../../core/auth/index.ts';
import { LatticeError } from '../../core/base/errors/index.ts';
import { isView, MEASUREMENTS, ROLLUP_PARTS, rawFieldOf, rollupField } from '../../core/protocol/index.ts';
import type { Measurement, Series } from '../engine/index.ts';
import type { Expr, Statement } from './ast.ts';
import type { QueryContext } from './context.ts';
import { refsOf } from './expression.ts';

/** The measurements in which each series is about the one device in its tags. */
const BY_DEVICE: string[] = [MEASUREMENTS.reading, MEASUREMENTS.consumption, MEASUREMENTS.gap, MEASUREMENTS.label];
const STATEMENTS = /^(select|show(Databases|Policies|Measurements|Series|TagKeys|TagValues))$/;

/**
 * Returns the functions that narrow measurements and views to the series that a user with a scope may read in this statement.
 * Throws OUT_OF_SCOPE for a statement that cannot be narrowed.
 */
export function scopeFilter(
  statement: Statement,
  site: string,
  view: ScopeView | undefined,
): Pick<QueryContext, 'narrow' | 'sees'> {
  if (view === undefined) refuse('no gateway has reported yet which these are');
  // The `sensors` measurement lists all of a site's sensors in one series, so only a scope that grants whole sites may read it.
  const allowed = view.hasSites ? [...BY_DEVICE, MEASUREMENTS.sensors] : BY_DEVICE;
  const names = new Set(namesIn(statement, allowed));
  const isRead = (metric: string): boolean => fieldsOf(metric).some((field) => names.has(field));
  const narrow = (measurement: Measurement): Measurement => {
    const omitted = new Set<string>();
    const series = measurement.series().filter(({ tags }) => {
      const [device, at] = [tags.get('device'), tags.get('site')];
      if (at !== site) return at !== undefined && view.seesSite(at, site);
      if (device === undefined || !view.sees(device, tags.get('metric'))) return false;
      const hidden = measurement.name === MEASUREMENTS.reading ? view.hiddenMetrics(device).find(isRead) : undefined;
      if (hidden) omitted.add(`${device} is omitted: its ${hidden} is computed from a device outside your scope`);
      return !hidden;
    });
    return withSeries(measurement, series, [...omitted]);
  };
  // Cache each narrowed measurement, since the planner compares measurements by object identity.
  const narrowed = new Map<Measurement, Measurement>();
  return {
    narrow: (each) => (allowed.includes(each.name) ? [narrowed.getOrInsertComputed(each, () => narrow(each))] : []),
    sees: (at, device, metric) =>
      at === site
        ? view.sees(device, metric) &&
          !view
            .hiddenMetrics(device)
            .flatMap(fieldsOf)
            .includes(metric ?? '')
        : view.seesSite(at, site),
  };
}

const fieldsOf = (metric: string): string[] =>
  [metric, rawFieldOf(metric)].flatMap((field) => [field, ...ROLLUP_PARTS.map((part) => rollupField(field, part))]);

/**
 * Wraps a measurement so that it lists only `series`. That is enough to hide all other points, since a query finds points only through
 * `series()`, even those on other stores of a group.
 */
function withSeries(measurement: Measurement, series: readonly Series[], notes: string[]): Measurement {
  // Replace the damage warnings with a generic one, since they may name series outside the user's scope.
  const warnings: Measurement['warnings'] = (...asked) =>
    measurement.warnings?.(...asked).length ? [...notes, 'the store is damaged, so points may be missing'] : notes;
  return new Proxy(measurement, {
    get(target, key) {
      const value = key === 'series' ? () => series : key === 'warnings' ? warnings : Reflect.get(target, key);
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });
}

/** Every field or tag that the statement reads. It must name them, since a wildcard would reveal the fields of hidden devices. */
function namesIn(statement: Statement, allowed: string[]): string[] {
  if (readsOnlyViews(statement)) return [];
  if (!STATEMENTS.test(statement.type)) refuse('this statement covers all of them');
  if (!('sources' in statement)) return [];
  const selected = statement.type === 'select' ? statement.fields.map(({ expr }) => expr) : [];
  if (selected.some(hasWildcard)) refuse('a wildcard would list the fields of all; name the fields');
  const inner = statement.sources.flatMap((source) => {
    if (source.type === 'subquery') return namesIn(source.statement, allowed);
    if (typeof source.match !== 'string' || isView(source.match) || allowed.includes(source.match)) return [];
    return refuse(`only these measurements can be filtered by device: ${allowed.join(', ')}`);
  });
  return [...selected, statement.where].flatMap((expr) => refsOf(expr).map(({ name }) => name)).concat(inner);
}

/** Whether a statement reads only views. Their fields are fixed, so listing them reveals nothing about hidden devices. */
function readsOnlyViews(statement: Statement): boolean {
  if (!('sources' in statement) || !/^(?:select|show)/.test(statement.type) || statement.sources.length === 0)
    return false;
  return statement.sources.every((one) =>
    one.type === 'subquery' ? readsOnlyViews(one.statement) : isView(one.match),
  );
}

function hasWildcard(expr: Expr): boolean {
  if (expr.type === 'binary') return hasWildcard(expr.left) || hasWildcard(expr.right);
  return expr.type === 'call' ? expr.args.some(hasWildcard) : expr.type === 'wildcard' || expr.type === 'regex';
}

function refuse(reason: string): never {
  throw new LatticeError('OUT_OF_SCOPE', `your account is limited to some devices, and ${reason}`);
}
