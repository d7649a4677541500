import type { Dashboard, Panel } from '@grafana/grafana-foundation-sdk/dashboard';
import { oneLine } from '../../core/base/command/output.ts';
import { MEASUREMENTS, PROBE_DEVICE_PREFIX } from '../../core/protocol/index.ts';
import type { Endpoints } from '../../core/site/local-mesh/index.ts';
import { dashboardsOf, setOf } from './setup.ts';
import { replacer } from './templates.ts';

/**
 * Runs the Device dashboard's queries, which have most of the forms that the others use, and describes the first that fails. They select
 * a device without readings, which keeps them cheap on any fleet. `run` resolves with the store's error, if any.
 */
export async function panelFault(
  endpoints: Endpoints,
  nowMs: number,
  run: (query: string) => Promise<string | undefined>,
  set = setOf(endpoints),
): Promise<string | undefined> {
  const { panels = [], templating } = dashboardsOf(set).find(({ uid }) => uid.endsWith('-device')) as Dashboard;
  const picks = { db: endpoints.store.db, site: endpoints.site, device: PROBE_DEVICE_PREFIX, metric: 'temperature' };
  const replaced = replacer(
    {
      ...picks,
      label: PROBE_DEVICE_PREFIX,
      state: 'contact',
      event: 'action',
      since: '',
      resolution: MEASUREMENTS.reading,
    },
    { nowMs: Math.round(nowMs) },
  );
  // With MetricsQL, variables are calls of Grafana's own, not queries.
  const variables = set !== 'metricsql' ? (templating?.list ?? []).filter(({ type }) => type === 'query') : [];
  const parts = [
    ...(panels as Panel[]).map(({ title = '', targets }) => ({
      name: `panel "${replaced(title)}"`,
      target: targets?.[0],
    })),
    ...variables.map((target) => ({ name: `variable "${target.name}"`, target })),
  ];
  for (const { name, target } of parts) {
    const { query = '', expr = query } = target as { query?: string; expr?: string };
    const reason = await run(replaced(expr));
    if (reason !== undefined)
      return `the Device dashboard's ${name} fails: ${oneLine(reason, 300).replace(/[. ]+$/, '')}`;
  }
  return undefined;
}
