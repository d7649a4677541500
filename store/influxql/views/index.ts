import { MEASUREMENTS, ROLLUP_LEVELS, VIEWS } from '../../../core/protocol/index.ts';
import type { Series } from '../../engine/index.ts';
import type { Statement } from '../ast.ts';
import type { Computed, Selected, View } from '../computed.ts';
import type { QueryContext } from '../context.ts';
import type { Reader } from '../reader.ts';
import { hasCall } from '../select/index.ts';
import { matchesKey } from '../show-conditions.ts';
import { viewsIn } from '../sources.ts';
import { measurementAt, sensorsOf, type ViewContext } from './catalogue.ts';
import type { Facts } from './sensor-list.ts';
import { type SeriesOf, seriesOf, tagKeysOf } from './series.ts';
import { States } from './states.ts';
import { metersOf, USAGE_FIELDS, Usage } from './usage.ts';
import { Values } from './values.ts';

/** The views that a statement reads or lists, by database. `reader` holds their memory. */
export async function openViews(
  statement: Statement,
  context: QueryContext,
  reader: Reader,
): Promise<Map<string, View[]>> {
  const views = new Map<string, View[]>();
  for (const { name, database = context.database ?? '' } of viewsIn(statement)) {
    const [home, opened] = [context.engine.database(database), views.get(database) ?? []];
    // A stored measurement with a view's name stays readable.
    if (!home || home.policies.some((one) => one.measurement(name)) || opened.some((one) => one.name === name))
      continue;
    // Building a view may read history, so skip one that has none of the wanted tags.
    if (statement.type === 'showTagValues' && !tagKeysOf(name).some((key) => matchesKey(statement.key, key))) continue;
    const isList = statement.type === 'showMeasurements';
    const isImplied = 'sources' in statement && statement.sources.length === 0;
    const isCopy = isImplied && context.mayCopy && !(isList && statement.rows.limit > 0);
    if (isCopy || ((isList || isImplied) && !measurementAt(home, 'raw', MEASUREMENTS.sensors))) continue;
    const own = { ...context, home, warnings: new Set<string>(), devices: new Map(), hasCalls: hasCalls(statement) };
    // A plain SHOW MEASUREMENTS lists only measurements with a series, so give the view a placeholder.
    const series =
      isList && !statement.where ? [{ id: 0, key: name, tags: new Map() }] : await seriesIn(name, own, reader);
    views.set(database, [...opened, viewOf(name, series, own)]);
  }
  return views;
}

function hasCalls(statement: Statement): boolean {
  if (statement.type !== 'select') return false;
  const { fields, sources } = statement;
  return (
    fields.some(({ expr }) => hasCall(expr)) ||
    sources.some((one) => one.type === 'subquery' && hasCalls(one.statement))
  );
}

async function seriesIn(name: string, context: ViewContext, reader: Reader): Promise<Series[]> {
  if (name === VIEWS.usage) return seriesOf(name, await metersOf(context), reader);
  const all = (await seriesOf(name, await sensorsOf(context), reader)) as SeriesOf<Facts>[];
  return name === VIEWS.state ? all.filter(({ sensor }) => sensor.isState) : all;
}

function viewOf(name: string, series: Series[], context: ViewContext): View {
  const isUsage = name === VIEWS.usage;
  const Kind = isUsage ? Usage : name === VIEWS.state ? States : Values;
  const computed: Computed = new Kind(context);
  // Looking for data must not add warnings to the result.
  const probe: Computed = new Kind({ ...context, warnings: new Set() });
  const source = isUsage ? MEASUREMENTS.consumption : MEASUREMENTS.reading;
  return {
    name,
    computed,
    caveats: (selected) => caveatsOf(selected, context),
    async hasData(one, field, range) {
      if (probe.last) return (await probe.last(one, range)) !== undefined;
      if (field === 'cost' && one.tags.get('currency') === '-') return false;
      return (await probe.page(one, [this.fields.get(field)!], { ...range, descending: false, rowsMax: 1 })).length > 0;
    },
    fields: new Map((isUsage ? USAGE_FIELDS : ['value']).map((name, id) => [name, { id, name, type: 'float' }])),
    series: () => series,
    find: (key) => series.find((one) => one.key === key),
    rollups: () => [],
    page: () => [],
    runs: () => [],
    warnings(range) {
      const levels = (['raw', ...ROLLUP_LEVELS] as const).map((level) => measurementAt(context.home, level, source));
      // Give only a generic warning, since a damage report may name series outside the user's scope.
      const isDamaged = levels.some((one) => one?.warnings?.(range).length);
      return [...context.warnings, ...(isDamaged ? ['the store is damaged, so points may be missing'] : [])];
    },
  };
}

/** The warnings that depend on which sensors a statement selects and combines. */
function caveatsOf({ groups, calls, fromNs }: Selected, { hasExpired }: ViewContext): string[] {
  const [texts, merged] = [[] as string[], groups.filter(({ length }) => length > 1)];
  const sensors = groups.flat().map((series) => (series as SeriesOf<Facts>).sensor);
  if (sensors.some(({ isListed }) => !isListed))
    texts.push('some devices are not in the sensor list, so their labels, states and some quantities are unknown');
  if (sensors.some(({ startNs }) => startNs > fromNs)) texts.push('readings from before a change of unit are omitted');
  if (hasExpired && merged.length > 0 && calls.includes('last'))
    texts.push('rollups do not say which of several sensors was last; GROUP BY "sensor"');
  return texts;
}
