import { eventually } from '../../../cli/clients/eventually.ts';
import { callGateways } from '../../../core/clients/gateway-client/index.ts';
import { METRIC_SETTINGS, type MetricView } from '../../../core/operations/metrics.ts';
import { type Endpoints, SITE } from '../../../core/site/local-mesh/index.ts';

const CALIBRATIONS = 1_000;
const FORMULAS = 100;
const AT_ONCE = 25;

/** Calibrates and limits the temperature of up to 1,000 devices, once that many have reported, and gives 100 of them a formula. */
export async function setMetrics(endpoints: Endpoints, deviceCount: number): Promise<void> {
  const count = Math.min(deviceCount, CALIBRATIONS);
  const views = await eventually(async (): Promise<MetricView[]> => {
    const all = await callGateways(endpoints, METRIC_SETTINGS.list, { query: {} });
    const found = all.filter(({ metric }) => metric === 'temperature');
    if (found.length < count) throw new Error(`Only ${found.length} devices have reported.`);
    return found.slice(0, count);
  }, 60_000);
  for (let from = 0; from < count; from += AT_ONCE) {
    const changes = views.slice(from, from + AT_ONCE).map(({ device, metric }) => {
      const body = { metric, offset: -0.7, min: -50, max: 80 };
      return callGateways(endpoints, METRIC_SETTINGS.set, { params: { site: SITE, device }, body });
    });
    await Promise.all(changes);
  }
  for (let from = 0; from < Math.min(count, FORMULAS); from += AT_ONCE) {
    const changes = views.slice(from, from + AT_ONCE).map(({ device }, at) => {
      const other = views.at(-1 - from - at)?.device;
      const formula = at % 2 === 0 ? 'dew_point(temperature, humidity)' : `temperature - temperature@${other}`;
      return callGateways(endpoints, METRIC_SETTINGS.add, {
        params: { site: SITE, device },
        body: { metric: 'computed', formula },
      });
    });
    await Promise.all(changes);
  }
}
