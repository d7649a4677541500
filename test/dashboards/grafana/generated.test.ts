import { readFileSync } from 'node:fs';
import type { Dashboard, Panel } from '@grafana/grafana-foundation-sdk/dashboard';
import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { METRICS } from '../../../core/protocol/index.ts';
import { DASHBOARDS, INFLUXDB_DASHBOARDS, VICTORIAMETRICS_DASHBOARDS } from '../../../dashboards/grafana/dashboards.ts';
import { generatedFiles } from '../../../dashboards/grafana/files.ts';
import { replacer } from '../../../dashboards/grafana/templates.ts';
import { queriesOf } from '../support/check-panels.ts';
import { shown } from '../support/grafana-view.ts';
import { influx3Fault } from '../support/influx3-rules.ts';
import { type BuilderQuery, statementOf } from '../support/query-builder.ts';

const FOLDER = new URL('../../../dashboards/grafana/', import.meta.url);
const ALL = [...DASHBOARDS, ...INFLUXDB_DASHBOARDS, ...VICTORIAMETRICS_DASHBOARDS];

const targetsOf = ({ panels = [], templating, annotations }: Dashboard) =>
  [
    ...(panels as Panel[]).flatMap(({ targets = [] }) => targets),
    ...(templating?.list ?? []).filter(({ type }) => type === 'query'),
    ...(annotations?.list ?? []).map(({ target }) => target),
  ] as unknown as (BuilderQuery & { query?: string; expr?: string; rawQuery?: boolean })[];

describe('the generated files of Grafana', () => {
  it.each(Object.entries(generatedFiles()))('%s is up to date (npm run dashboards)', (name, content) => {
    expect(readFileSync(new URL(name, FOLDER), 'utf8')).toBe(content);
  });

  it.each(ALL.map((dashboard) => [dashboard.uid, dashboard] as const))('%s is whole', (uid, dashboard) => {
    expect(uid).toMatch(/^lattice-(vm-)?(fleet|device|daily|gateways|brokers|time)$/);
    expect(dashboard.schemaVersion).toBe(42);
    expect(JSON.stringify(dashboard)).not.toMatch(/inControlsMenu|perPage/);
    const panels = (dashboard.panels ?? []).filter((panel) => 'targets' in panel);
    expect(panels).toHaveLength(dashboard.panels?.length ?? -1);
    const ids = panels.map(({ id }) => id);
    expect(ids.every((id) => typeof id === 'number' && id > 0)).toBe(true);
    expect(new Set(ids).size).toBe(ids.length);
    const charts = panels.filter(({ type }) => type === 'timeseries');
    expect(charts.every((panel) => 'options' in panel && panel.options?.legend.showLegend === true)).toBe(true);
    // No two panels may share a grid cell, because Grafana would move overlapping panels.
    const cells = panels.flatMap(({ gridPos }) => {
      const { x = 0, y = 0, w = 0, h = 0 } = gridPos ?? {};
      expect(x + w).toBeLessThanOrEqual(24);
      return Array.from({ length: w * h }, (_, index) => `${x + (index % w)},${y + Math.floor(index / w)}`);
    });
    expect(new Set(cells).size).toBe(cells.length);
  });

  it('replaces every variable, and selects the provisioned data source by default', () => {
    const provisioned = parse(readFileSync(new URL('provisioning/datasources/lattice.yaml', FOLDER), 'utf8'));
    const uid: unknown = provisioned.datasources[0].uid;
    for (const dashboard of [...DASHBOARDS, ...INFLUXDB_DASHBOARDS]) {
      const values = { site: 'home', device: 'sim-001', metric: 'temperature', state: 'contact', policy: '1h' };
      const queries = queriesOf(
        dashboard,
        { ...values, event: 'action_text', changed: '', since: '' },
        { nowMs: 1_800_000_000_000 },
      );
      expect(queries.length).toBeGreaterThan(0);
      for (const { statement } of queries) expect(statement).not.toMatch(/\$(?!\/)/);
      expect(dashboard.templating?.list?.[0]).toMatchObject({ name: 'datasource', current: { value: uid } });
    }
  });

  it('has only panels, variables and annotations that InfluxDB 3 answers', () => {
    // Its only retention policy is named after the database.
    const replaced = replacer(
      {
        site: 'home',
        device: 'd',
        metric: 'co2',
        state: 'contact',
        event: 'action_text',
        policy: '',
        resolution: 'reading',
        changed: '',
        since: '',
      },
      { nowMs: 1e12 },
    );
    const queries = INFLUXDB_DASHBOARDS.flatMap(targetsOf).map(({ query = '' }) => replaced(query));
    expect(queries.length).toBeGreaterThan(100);
    expect(queries.flatMap((query) => (influx3Fault(query) ? `${influx3Fault(query)}: ${query}` : []))).toEqual([]);
  });

  it('has no query over 300 characters, no comment and no hidden variable', () => {
    const queries = ALL.flatMap(targetsOf).map((each) =>
      each.rawQuery === false ? statementOf(each) : (each.query ?? each.expr),
    );
    expect(queries.filter((query) => !query || query.length > 300 || /\/\*|--/.test(query))).toEqual([]);
    expect(ALL.flatMap(({ templating }) => templating?.list ?? []).filter(({ hide }) => hide)).toEqual([]);
  });

  it("groups InfluxDB's days in Grafana's time zone, which needs no stored data", () => {
    const daily = INFLUXDB_DASHBOARDS.find(({ uid }) => uid === 'lattice-daily')!;
    for (const { query } of (daily.panels as Panel[]).flatMap(({ targets }) => targets as { query: string }[]))
      expect(query).toMatch(/ tz\('\$\{__timezone:raw\}'\)$/);
    for (const { description } of daily.panels as Panel[]) expect(description).toMatch(/^[A-Z].*pick Africa\/Abidjan/);
  });

  it('has no interval between slashes, where Grafana 11.3 to 11.5 would escape it', () => {
    for (const { query } of ALL.flatMap(targetsOf).filter(({ rawQuery }) => rawQuery))
      expect(query).not.toMatch(/\/.*\$__interval.*\//);
  });

  it('opens every chart of the views in the query builder, whose statement equals the text', () => {
    const panels = DASHBOARDS.slice(0, 3).flatMap(({ panels }) => panels as Panel[]);
    for (const { targets = [] } of panels.filter(({ type }) => type.includes('time')))
      for (const target of targets) expect(target).toMatchObject({ rawQuery: false });
    for (const target of ALL.flatMap(targetsOf).filter(({ rawQuery }) => rawQuery === false))
      expect(statementOf(target).replace(/WHERE \((.*)\) AND/, 'WHERE $1 AND')).toBe(target.query);
  });

  it('sends every query to the data source variable', () => {
    for (const { panels = [], annotations, templating } of ALL) {
      const [picker, ...variables] = templating?.list ?? [];
      const targets = (panels as Panel[]).flatMap(({ targets = [] }) => targets);
      for (const each of [
        ...panels,
        ...targets,
        ...variables.filter(({ type }) => type === 'query'),
        ...(annotations?.list ?? []),
      ]) {
        expect(each).toMatchObject({ datasource: { type: picker?.query, uid: `\${${picker?.name}}` } });
      }
    }
  });
});

describe('units', () => {
  const panels = ALL.flatMap((dashboard) => dashboard.panels as Panel[]);
  const picked = panels.findLast(({ title }) => title === '$metric')!;

  it('distinguish 1013 from 1008 in every panel', () => {
    // Skip uptimes, sizes and latencies: Grafana rescales their units, and three digits are enough for them.
    for (const panel of panels.filter(({ fieldConfig }) => !/^(s|ms|bytes)$/.test(fieldConfig?.defaults.unit ?? ''))) {
      expect(shown(panel, 'any', 1013), panel.title).toMatch(/^1013/);
      expect(shown(panel, 'any', 1008), panel.title).toMatch(/^1008/);
    }
  });

  it('leave text in tables as it is', () => {
    const tables = panels.filter(({ type }) => type === 'table');
    expect(tables).toHaveLength(12);
    for (const table of tables)
      for (const text of ['101', '007', '12e3']) expect(shown(table, 'device', text), table.title).toBe(text);
  });

  it('never call a battery in volts a percentage', () => {
    // Skips the "Current values" table: its battery column selects only charge percentages, so it never shows a voltage.
    const others = panels.filter(({ title }) => title !== 'Current values');
    for (const panel of others.filter(({ fieldConfig }) => fieldConfig?.defaults.unit === 'none'))
      for (const name of ['battery', 'mean: battery_2'])
        expect(shown(panel, name, 3.6), panel.title).toMatch(/^3.60*$/);
  });

  it("are not guessed from a sensor's label", () => {
    for (const panel of DASHBOARDS.flatMap(({ panels }) => panels as Panel[]))
      if (panel.title?.includes('$metric')) expect(shown(panel, 'power', 1), panel.title).toBe('1');
  });

  it.each(Object.entries(METRICS).filter(([name]) => name !== 'battery'))(
    'follow the picked metric %s',
    (name, { symbol, decimals }) => {
      expect(shown(picked, `mean: ${name}`, 1013)).toBe(`${(1013).toFixed(decimals)} ${symbol}`.trim());
    },
  );

  it.each([
    ['inside.temperature', '21.5 °C'],
    ['power_2', '21.5 W'],
    ['battery (V)', '21.5'],
    ['horsepower', '21.5'],
    ['power.state', '21.5'],
  ])('of %s give %s', (name, text) => {
    expect(shown(picked, `pump: ${name}`, 21.5)).toBe(text);
  });
});
