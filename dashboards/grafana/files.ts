import type { Dashboard } from '@grafana/grafana-foundation-sdk/dashboard';
import { DASHBOARDS, VICTORIAMETRICS_DASHBOARDS } from './dashboards.ts';
import { DATA_SOURCES, type Language } from './data-source.ts';
import { provisioningFiles } from './provision.ts';

/** Every generated file, by its path below dashboards/grafana/. */
export function generatedFiles(): Record<string, string> {
  return {
    ...filesOf('influxql', DASHBOARDS),
    ...filesOf('metricsql', VICTORIAMETRICS_DASHBOARDS),
    ...provisioningFiles(),
  };
}

function filesOf(language: Language, dashboards: readonly Dashboard[]): Record<string, string> {
  const { folder } = DATA_SOURCES[language];
  return Object.fromEntries(
    dashboards.map((each) => [`${folder}/${each.uid}.json`, `${JSON.stringify(each, null, 2)}\n`]),
  );
}
