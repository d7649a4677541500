import type { Dashboard } from '@grafana/grafana-foundation-sdk/dashboard';
import { DASHBOARDS, INFLUXDB_DASHBOARDS, VICTORIAMETRICS_DASHBOARDS } from './dashboards.ts';
import { FOLDERS } from './data-source.ts';
import { provisioningFiles } from './provision.ts';

/** Every generated file, by its path below dashboards/grafana/. */
export function generatedFiles(): Record<string, string> {
  return {
    ...filesOf(FOLDERS.embedded, DASHBOARDS),
    ...filesOf(FOLDERS.influxql, INFLUXDB_DASHBOARDS),
    ...filesOf(FOLDERS.metricsql, VICTORIAMETRICS_DASHBOARDS),
    ...provisioningFiles(),
  };
}

function filesOf(folder: string, dashboards: readonly Dashboard[]): Record<string, string> {
  return Object.fromEntries(
    dashboards.map((each) => [`${folder}/${each.uid}.json`, `${JSON.stringify(each, null, 2)}\n`]),
  );
}
