import { orderMetrics } from '../../../model/metric-order.ts';
import type { DeviceRow } from '../../../model/types.ts';
import { Ago, Badge, Value } from '../../components/index.ts';
import { metricLabel } from '../../format.ts';
import { unitIn } from '../../units.ts';

const STATES = { online: ['ok', 'Online'], silent: ['warn', 'Silent'], offline: ['bad', 'Offline'] } as const;

export function StateBadge({ row }: { row: DeviceRow }) {
  const { state, lastSeenMs, importedUntilMs, isSimulated, isHub, isAway } = row;
  if (isAway) return <Badge>Put away</Badge>;
  const idle = isHub ? 'Hub' : importedUntilMs === undefined ? 'No reading yet' : 'Imported, not watched';
  const [tone, text] = state === 'silent' && lastSeenMs === null ? (['idle', idle] as const) : STATES[state];
  return (
    <>
      <Badge tone={tone}>{text}</Badge>
      {isSimulated && <span class="hint"> simulated</span>}
    </>
  );
}

/** The line beside the title of a device's page. */
export function Summary({ row }: { row: DeviceRow }) {
  const atMs = row.lastSeenMs ?? row.importedUntilMs ?? null;
  return (
    <>
      <StateBadge row={row} /> {row.isSimulated && '· '}
      {row.area && `${row.area} · `}Last reading: <Ago atMs={atMs} />
    </>
  );
}

type Metrics = Pick<DeviceRow, 'values' | 'roles' | 'units' | 'markedUnits' | 'labels' | 'states'>;

export function RowValue({ row, metric }: { row: Metrics; metric: string }) {
  const [label, states] = [unitOf(row.labels, metric), unitOf(row.states, metric)];
  if (row.roles?.[metric] === 'event') return <span class="hint">{label ?? metricLabel(metric)}: an event</span>;
  return (
    <Value
      metric={metric}
      value={row.values[metric] ?? null}
      unit={unitIn(row, metric)}
      label={label}
      states={states}
    />
  );
}

export function Values({ max = Number.POSITIVE_INFINITY, ...row }: Metrics & { max?: number }) {
  const metrics = orderMetrics(row).filter(({ kind }) => kind !== 'event');
  return (
    <div class="values">
      {metrics.slice(0, max).map(({ metric }) => (
        <RowValue key={metric} row={row} metric={metric} />
      ))}
      {metrics.length > max && <span class="hint">+{metrics.length - max} more</span>}
    </div>
  );
}

export function unitOf(units: DeviceRow['units'] | undefined, metric: string): string | undefined {
  return units !== undefined && Object.hasOwn(units, metric) ? units[metric] : undefined;
}
