import { type Meter, type MeterKey, meterId, treeOf } from '../../../core/history/index.ts';
import { METERS, meterSchema } from '../../../core/operations/energy.ts';
import type { Declaration } from '../../collections/index.ts';
import { KEYS } from '../../settings/record.ts';

/**
 * All meters' roles share one KV value, so that concurrent changes cannot create a cycle of parents. A removed device keeps its roles, as
 * it keeps its history.
 */
export const METER_LIST: Declaration<Meter[]> = {
  name: 'meter role',
  prefix: KEYS.meters,
  head: KEYS.head,
  schema: meterSchema.array(),
  example: ({ device, metric }) => [{ device, metric, role: 'grid' }],
  refs: (meters) => meters,
  moved(meters, { kind, from, to, site, isMerge }) {
    if (kind !== 'device' || site || !meters.some(({ device }) => device === from)) return meters;
    const renamed = <Key extends MeterKey>(key: Key): Key => (key.device === from ? { ...key, device: to } : key);
    const hasTwin = (meter: Meter) =>
      meters.some((other) => other !== meter && meterId(renamed(other)) === meterId(renamed(meter)));
    const kept = meters.filter((meter) => meter.device !== (isMerge ? from : to) || !hasTwin(meter));
    return treeOf(kept.map((meter) => ({ ...renamed(meter), parent: meter.parent && renamed(meter.parent) })));
  },
  moveAct: METERS.set.audit,
};
