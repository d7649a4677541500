import { orderMetrics } from '../../../model/metric-order.ts';
import type { DeviceRow } from '../../../model/types.ts';
import { Badge, Value } from '../../components/index.ts';

const STATES = { online: ['ok', 'Online'], silent: ['warn', 'Silent'], offline: ['bad', 'Offline'] } as const;

export function StateBadge({ row: { state, lastSeenMs, importedUntilMs, isSimulated, isHub } }: { row: DeviceRow }) {
  const idle = isHub ? 'Hub' : importedUntilMs === undefined ? 'No reading yet' : 'Imported';
  const [tone, text] = state === 'silent' && lastSeenMs === null ? (['idle', idle] as const) : STATES[state];
  return (
    <>
      <Badge tone={tone}>{text}</Badge>
      {isSimulated && <span class="hint"> simulated</span>}
    </>
  );
}

export function Values({
  values,
  units,
  labels,
  roles,
  max = Number.POSITIVE_INFINITY,
}: Pick<DeviceRow, 'values' | 'roles'> & {
  units: DeviceRow['units'] | undefined;
  labels?: DeviceRow['labels'];
  max?: number;
}) {
  const entries = orderMetrics({ values, roles }).map(({ metric }) => [metric, values[metric] ?? null] as const);
  return (
    <div class="values">
      {entries.slice(0, max).map(([metric, value]) => (
        <Value key={metric} metric={metric} value={value} unit={unitOf(units, metric)} label={unitOf(labels, metric)} />
      ))}
      {entries.length > max && <span class="hint">+{entries.length - max} more</span>}
    </div>
  );
}

export function unitOf(units: DeviceRow['units'] | undefined, metric: string): string | undefined {
  return units !== undefined && Object.hasOwn(units, metric) ? units[metric] : undefined;
}
