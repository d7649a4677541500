import type { Span } from '../../../core/base/time/index.ts';
import type { Era } from '../../../core/history/index.ts';
import { intendedScale } from '../../../core/history/index.ts';
import { type DeviceLabel, fnv1a, metricOf } from '../../../core/protocol/index.ts';
import { tagOf } from '../../admin/index.ts';
import type { DeviceEntry } from '../../devices/registry/index.ts';
import { isEvent, isHeldState, own, quantityOf } from '../../devices/registry/quantity.ts';
import { metricLabel, unitOf } from '../alerts/core/index.ts';

/** The quantities that the Fleet dashboard shows, besides doors. */
const SHOWN = /^(?:temperature|humidity|co2|moisture|power|battery)$/;
const DOOR = /(?:^|[._])(?:contact|door|window|reed|open|opening|closed)(?:[._]?(?:\d+|state))?$/i;

/** One numeric or boolean metric, or one event, of one device. */
export interface Sensor {
  device: string;
  metric: string;
  /** The device's label and location. */
  label: string;
  location: string;
  /** The metric's label. */
  title: string;
  /** Empty if the metric has no unit, or its name implies one. */
  unit: string;
  /**
   * The sensor's column in Grafana's "Current values" table, such as `temperature`; `-` if none. A stored value is converted to that
   * column's unit as `stored × scale + shift`.
   */
  quantity: string;
  scale: number;
  shift: number;
  /** The unit of the `quantity` column or, without a column, of the stored values. */
  symbol: string;
  /** The periods in which the sensor's calibration had another scale than now. */
  rescaled?: Span[];
  /** The sensor's row in the table of current values: 0 for the device's main row, otherwise the id of a separate row. */
  row: number;
  isState: boolean;
  /** An event whose values are texts has the name of its stored field, such as `action_text`, as its `metric`. */
  isEvent?: true;
  /** False if it has only history, as after an import. */
  isLive: boolean;
  /**
   * Set if the sensor's unit has changed. Dashboards omit readings before the Unix time `seconds`, since those have the old unit. Grafana's
   * metric drop-down shows `text` in place of the unit.
   */
  start?: { seconds: number; text: string };
}

/** `stored` names the metrics that the device has in the store, and `analog` those known to have values besides 0 and 1. */
export function sensorsOf(
  device: string,
  entry?: DeviceEntry,
  set?: DeviceLabel,
  stored: string[] = [],
  analog: string[] = [],
): Sensor[] {
  const live = Object.keys(entry?.metrics ?? {}).filter((metric) => typeof entry?.metrics[metric] !== 'string');
  // A null may have cleared a text.
  const texts = Object.keys(entry?.metrics ?? {}).filter(
    (metric) =>
      isEvent(entry, metric) && typeof (entry?.metrics[metric] ?? '') === 'string' && !stored.includes(metric),
  );
  const sensors = [...new Set([...live, ...stored, ...texts])].sort().map((metric) => {
    const [value, isOne] = [own(entry?.metrics, metric) ?? undefined, isEvent(entry, metric)];
    const isState = !isOne && isHeldState(metric, analog.includes(metric) ? Number.NaN : (value ?? 0), entry);
    const found = isState || isOne || own(entry?.units, metric) === '' ? undefined : quantityOf(metric, entry);
    // Unit conversions are linear, so converting two values gives the scale and shift. A battery in volts has no conversion.
    const [now, low = 50, high = 100] = [Number(value ?? 50), 50, 100].map((each) => found?.convert(each));
    const door = isState && DOOR.test(metric) ? (metric === 'contact' ? metric : 'door') : '-';
    const shown = found && now !== undefined && SHOWN.test(found.name) ? found.name : undefined;
    const isVoltage = found?.name === 'battery' && !shown && !own(entry?.units, metric);
    return {
      device,
      metric: texts.includes(metric) ? `${metric}_text` : metric,
      label: tagOf(set?.label ?? entry?.meta?.name) || device,
      location: tagOf(set?.location ?? entry?.meta?.area) || '-',
      title: tagOf(metricLabel(metric, entry)),
      unit: metricOf(metric) ? '' : unitOf(undefined, metric, entry),
      quantity: shown ?? door,
      symbol: shown ? unitOf(undefined, shown, {}) : isVoltage ? '' : unitOf(undefined, metric, entry),
      scale: (high - low) / 50,
      shift: 2 * low - high,
      isState,
      ...(isOne && { isEvent: true as const }),
      isLive: live.includes(metric) || texts.includes(metric),
    };
  });
  const byQuantity = Map.groupBy(sensors, ({ quantity }) => quantity);
  return sensors.map((sensor) => {
    const { metric, quantity } = sensor;
    // A door sensor always gets a separate row, which shows its metric name. Only that name, such as `open` or `closed`, tells whether a
    // true value means that the door is open.
    const isMain = quantity !== 'door' && (metric === quantity || byQuantity.get(quantity)?.length === 1);
    return { ...sensor, row: isMain && !own(entry?.settings, metric)?.label ? 0 : fnv1a(metric) };
  });
}

/**
 * Adds `rescaled`: within each era (a period with one unit and kind), the times when the calibration's scale differed from the era's last
 * scale.
 */
export function withRescaled(sensor: Sensor, eras: Pick<Era, 'fromMs' | 'calibrations'>[]): Sensor {
  const rescaled = eras.flatMap(({ fromMs: startMs, calibrations: all }) =>
    all.flatMap(({ fromMs: toMs }, at): Span[] => {
      const { fromMs = startMs } = all[at - 1] ?? {};
      const isSame = Math.abs(intendedScale(all, all[at - 1])) === Math.abs(all.at(-1)?.scale ?? 1);
      return isSame || toMs <= startMs ? [] : [[Math.max(fromMs, startMs), toMs]];
    }),
  );
  return rescaled.length > 0 ? { ...sensor, rescaled } : sensor;
}
