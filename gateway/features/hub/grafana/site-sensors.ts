import { ALL_TIME } from '../../../../core/history/index.ts';
import { isFieldName, isMeshName } from '../../../../core/protocol/index.ts';
import { minuteAt } from '../../../../core/report/index.ts';
import { tagOf } from '../../../admin/index.ts';
import { own, unitOf } from '../../alerts/core/index.ts';
import { sensorsOf, withRescaled } from '../../sensor-list/index.ts';
import { type Descriptions, describeHistory, everyDevice } from '../eras.ts';

type Sensor = ReturnType<typeof sensorsOf>[number];

/** A dashboard has one unit and one conversion for a sensor, so a sensor starts at its last change of unit. */
export function siteSensors(site: string, descriptions: Descriptions): Sensor[] {
  const view = describeHistory(site, descriptions);
  function withStart(sensor: Sensor): Sensor {
    const { device, metric } = sensor;
    const eras = (view.erasOf?.(device, metric) ?? []).flatMap(({ fromMs, toMs, facts }) => {
      const entries = [fromMs, toMs - 1].map((atMs) => view.asOf?.(atMs, device).device(device));
      // No reading is from before 1970, from after the site lost the device, or of a metric that the device lacked.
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
  /** A metric that a device no longer has is still drawn if it is picked for another, so it needs its start too. */
  function sensorsAt(name: string): Sensor[] {
    const present = sensorsOf(name, view.device(name), view.labelOf(name)).map((each) =>
      withRescaled(
        each,
        view.erasOf?.(name, each.metric) ?? [{ ...ALL_TIME, calibrations: view.calibrations(name, each.metric) }],
      ),
    );
    const former = (descriptions.past ?? [])
      .flatMap(({ devices }) => Object.keys(devices.get(name)?.types ?? {}))
      .filter((metric) => !present.some((each) => each.metric === metric));
    const ended = sensorsOf(name, undefined, view.labelOf(name), former).map((each) =>
      withStart({ ...each, label: present[0]?.label ?? each.label, quantity: '-' }),
    );
    return [...present.map(withStart), ...ended.filter(({ start }) => start)];
  }
  // Names become parts of the dashboards' queries, so only those that a local device could have are listed.
  const names = [...everyDevice(descriptions).keys()].filter(isMeshName).sort();
  return names.flatMap(sensorsAt).filter(({ metric }) => isFieldName(metric));
}
