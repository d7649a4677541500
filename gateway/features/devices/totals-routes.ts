import { TOTALS } from '../../../core/operations/totals.ts';
import type { Route } from '../../api/router.ts';
import type { Site } from '../../wiring/index.ts';
import { alerts } from '../alerts/feature.ts';
import { deviceTotals } from './totals.ts';

export function totalsRoutes(route: Route, site: Site, stopped: AbortSignal): void {
  const [{ devices }, totals] = [site, deviceTotals(site, stopped)];
  route(TOTALS.get, ({ query, sees }) => totals(query, sees));
  route(TOTALS.locations, async ({ sees }) => {
    await devices.labels.load();
    return [...new Set(devices.labels.locations().flatMap(([device, name]) => (sees?.(device) === false ? [] : name)))];
  });
  route(TOTALS.alarms, async ({ sees }) => {
    const firing = await site.features.get(alerts)?.service?.firing(sees);
    return { devices: [...new Set(firing?.map(({ device }) => device))] };
  });
}
