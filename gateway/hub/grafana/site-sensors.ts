import { ALL_TIME, type Era } from '../../../core/history/index.ts';
import { DAY_MS } from '../../../core/hub/history.ts';
import { isFieldName, isMeshName } from '../../../core/protocol/index.ts';
import { minuteAt } from '../../../core/report/index.ts';
import { tagOf } from '../../admin/index.ts';
import { sensorsOf } from '../../sensor-list/index.ts';
import { type Descriptions, describeHistory, everyDevice } from '../eras.ts';

/** `isUncharted` if Fleet's chart of its quantity would convert an earlier era's readings wrongly. */
type Sensor = ReturnType<typeof sensorsOf>[number] & { isUncharted?: boolean };

const CHARTED = ['temperature', 'humidity'];
const UNITS_MAX = 4;

/** A dashboard has one unit and one conversion for a sensor. So the unit's text names each era's, and a conversion that would be wrong is omitted. */
export function siteSensors(site: string, descriptions: Descriptions, nowMs: number): Sensor[] {
  const view = describeHistory(site, descriptions);
  function withEras(sensor: Sensor): Sensor {
    const { device, metric, quantity, scale, shift } = sensor;
    const entryIn = ({ fromMs }: Era) => view.asOf?.(fromMs, device).device(device);
    // No reading is from before 1970, or from after the site lost the device.
    const eras =
      view
        .erasOf?.(device, metric)
        .filter((era) => (era.toMs < ALL_TIME.toMs ? era.toMs > 0 : descriptions.devices.has(device))) ?? [];
    const ends = eras.filter(({ facts }, at) => facts.unit !== eras[at + 1]?.facts.unit);
    if (ends.length < 2) return sensor;
    const texts = ends.map(({ facts, toMs }, at) => {
      const unit = at > 0 && at === ends.length - UNITS_MAX ? 'various units' : tagOf(facts.unit) || 'no unit';
      return at < ends.length - 1 ? `${unit} until ${minuteAt(toMs, 'UTC')} UTC` : `then ${unit}`;
    });
    const other = eras.findLast((era) => {
      const entry = entryIn(era);
      // A metric that the device lacked then has nothing to convert.
      const stored = entry && !era.facts.unit ? [] : [metric];
      const then = sensorsOf(device, entry, undefined, stored).find((each) => each.metric === metric);
      return then && (then.quantity !== quantity || then.scale !== scale || then.shift !== shift);
    });
    return {
      ...sensor,
      unit: texts.slice(-UNITS_MAX).join(', '),
      // The table of current values looks back a day.
      quantity: other && other.toMs > nowMs - DAY_MS ? '-' : quantity,
      ...(other && CHARTED.includes(quantity) && { isUncharted: true }),
    };
  }
  // Names become parts of the dashboards' queries, so only those that a local device could have are listed.
  const names = [...everyDevice(descriptions).keys()].filter(isMeshName).sort();
  return names
    .flatMap((name) => sensorsOf(name, view.device(name), view.labelOf(name)))
    .filter(({ metric }) => isFieldName(metric))
    .map(withEras);
}
