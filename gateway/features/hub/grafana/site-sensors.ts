import { ALL_TIME } from '../../../../core/history/index.ts';
import { minuteAt } from '../../../../core/history/report/index.ts';
import { isFieldName, isMeshName } from '../../../../core/protocol/index.ts';
import { tagOf } from '../../../admin/index.ts';
import { own } from '../../../devices/registry/quantity.ts';
import { unitOf } from '../../alerts/core/index.ts';
import { sensorsOf, withRescaled } from '../../sensor-list/index.ts';
import { type Descriptions, describeHistory, everyDevice } from '../eras.ts';
import { describeDevices } from '../site-view.ts';

type Sensor = ReturnType<typeof sensorsOf>[number];

/** A site's sensors for Grafana. Each one's history is shown only from its last change of unit, since a dashboard applies one unit. */
export function siteSensors(site: string, descriptions: Descriptions): Sensor[] {
  const view = describeHistory(site, descriptions);
  const past = (descriptions.past ?? []).map(({ devices }) => describeDevices(site, devices));
  function withStart(sensor: Sensor): Sensor {
    const { device, metric } = sensor;
    const eras = (view.erasOf?.(device, metric) ?? []).flatMap(({ fromMs, toMs, facts }) => {
      const entries = [fromMs, toMs - 1].map((atMs) => view.asOf?.(atMs, device).device(device));
      // Skips the eras (periods with one unit and kind) that can have no readings: those before 1970, the current one if the site no longer
      // has the device, and those in which the device lacked this metric.
      const isLost = toMs === ALL_TIME.toMs && !descriptions.devices.has(device);
      const isLacked = !facts.unit && entries.every((entry) => entry && own(entry.metrics, metric) === undefined);
      if (toMs <= 0 || isLost || isLacked) return [];
      return { toMs, unit: unitOf(undefined, metric, { units: { [metric]: facts.unit ?? '' } }) };
    });
    const unit = eras.at(-1)?.unit;
    const other = eras.findLast((era) => era.unit !== unit);
    if (other === undefined) return sensor;
    const text = `${tagOf(unit) || 'no unit'} since ${minuteAt(other.toMs, 'UTC')} UTC`;
    return { ...sensor, start: { seconds: Math.ceil(other.toMs / 1_000), text } };
  }
  /**
   * A device's sensors, including metrics that it had only before the site was reinstalled or restored. Such a metric is taken from the
   * newest past description that has it.
   */
  function sensorsAt(name: string): Sensor[] {
    const present = sensorsOf(name, view.device(name), view.labelOf(name)).map((each) =>
      withRescaled(
        each,
        view.erasOf?.(name, each.metric) ?? [{ ...ALL_TIME, calibrations: view.calibrations(name, each.metric) }],
      ),
    );
    const byMetric = new Map(present.map((each) => [each.metric, each]));
    for (const each of past.flatMap((branch) => sensorsOf(name, branch.device(name), view.labelOf(name)))) {
      const { label, location } = present[0] ?? each;
      if (!byMetric.has(each.metric)) byMetric.set(each.metric, { ...each, label, location, isLive: false });
    }
    return [...byMetric.values()].map(withStart);
  }
  // Names are inserted into the dashboards' queries. To prevent injection by a site, only valid device and field names are listed.
  const names = [...everyDevice(descriptions).keys()].filter(isMeshName).sort();
  return names.flatMap(sensorsAt).filter(({ metric }) => isFieldName(metric));
}
