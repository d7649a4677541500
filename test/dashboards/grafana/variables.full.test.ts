import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { DASHBOARDS, INFLUXDB_DASHBOARDS, VICTORIAMETRICS_DASHBOARDS } from '../../../dashboards/grafana/dashboards.ts';
import { servePages } from '../../support/page-server.ts';
import { DashboardView } from '../support/grafana-view.ts';
import { loadScenes, openScene } from '../support/scenes.ts';

/* The other tests fill in variables with DashboardView. This one shows that Grafana's own code gives the same texts. */
const RANGE = { fromMs: 1.8e12, toMs: 1.8e12 + 86_400_000 };
const LABEL = `Bob's "cold" /room/ $site \${metric} [[device]] $& \\d (1)`;
const NAMES = ['1h', '1.5', LABEL, 'DS18B20-1.temperature', 'mode_text', 'temperature', 'tq'];
const PICKS = { label: LABEL, device: '1.5', metric: 'DS18B20-1.temperature', resolution: '"1m".reading' };

const textsIn = (value: unknown): string[] =>
  typeof value === 'string' ? [value] : Object.values(value ?? {}).flatMap(textsIn);
const sets = (choices: Record<string, string[]>) => Object.values(choices).map((each) => new Set(each));

beforeAll(loadScenes, 900_000);
afterAll(() => void vi.unstubAllGlobals());

describe.each([
  ['the embedded store', DASHBOARDS],
  ['InfluxDB', INFLUXDB_DASHBOARDS],
  ['VictoriaMetrics', VICTORIAMETRICS_DASHBOARDS],
])('@grafana/scenes, for %s,', (_, dashboards) => {
  it.each(dashboards)('fills in $uid as the tests do', async (dashboard) => {
    const url = await servePages({
      '/query': () => ({
        results: [{ series: [{ name: 'any', columns: ['name'], values: NAMES.map((name) => [name]) }] }],
      }),
      '/api/v1/query': () => ({
        data: { result: NAMES.map((name) => ({ metric: { choice: `${name}~~${name} ${LABEL}` }, value: [1, '1'] })) },
      }),
      '/api/v1/label/db/values': () => ({ data: ['lattice'] }),
      '/api/v1/label/site/values': () => ({ data: NAMES }),
    });
    for (const picks of [{}, PICKS]) {
      const view = await DashboardView.open(dashboard, { url }, RANGE, picks);
      const scene = await openScene(dashboard, RANGE, picks, (query) => view.variable(query));
      expect(sets(scene.choices)).toEqual(sets(view.choices));
      // Removes the variables that Grafana's server fills in.
      const texts = textsIn(dashboard).map((text) => text.replace(/\$(?:timeFilter|__interval|__range)/g, ''));
      expect(texts.map(scene.filled)).toEqual(texts.map((text) => view.filled(text)));
    }
  });
});
