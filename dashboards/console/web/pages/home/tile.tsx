import type { ComponentChildren } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import { AUTOMATIONS } from '../../../../../core/operations/automations.ts';
import type { ActiveAlert } from '../../../../../core/protocol/alert-rules.ts';
import { type OrderedMetric, OUTPUT, orderMetrics } from '../../../model/metric-order.ts';
import type { DeviceDay, DeviceRow, TileData } from '../../../model/types.ts';
import { toneOf } from '../../alert-tone.ts';
import { Ago, Badge, Spark, Value } from '../../components/index.ts';
import { shown } from '../../format.ts';
import { useGateway } from '../../hooks.ts';
import { nowMs, useIsDisconnected } from '../../live.ts';
import { useMayOperate } from '../../session.ts';
import { outputOf, SwitchToggle } from '../automations/switch.tsx';
import { StateBadge, unitOf } from '../devices/row-parts.tsx';

const OUTPUTS_REFRESH_MS = 30_000;
/** With fewer stored points, as on a new site, the trend shows the last minutes instead of the last day. */
const TREND_POINTS_MIN = 4;

export interface DeviceTileProps extends TileData {
  /** Firing alerts; those of other devices are ignored. */
  alerts?: readonly Pick<ActiveAlert, 'rule' | 'device' | 'isSilenced' | 'severity'>[] | undefined;
  /** Needed for the switches. */
  site?: string | undefined;
  /** Shown under "More". */
  actions?: ComponentChildren;
  /** No link, no switch and no request. */
  isReadOnly?: boolean;
}

export function DeviceTile({ row, day, alerts = [], site, actions, isReadOnly = false }: DeviceTileProps) {
  const { id, name, values, units, labels, lastSeenMs, importedUntilMs: atMs = lastSeenMs } = row;
  const metrics = useMemo(() => orderMetrics(row), [row]);
  const { main = [], other = [], diagnostic = [] } = Object.groupBy(metrics, ({ group }) => group);
  const maySwitch =
    useMayOperate() && !isReadOnly && main.some(({ metric, kind }) => kind === 'state' && OUTPUT.test(metric));
  const params = maySwitch && site !== undefined ? { site, device: id } : undefined;
  const outputs = useGateway(AUTOMATIONS.outputs, params && { params }, OUTPUTS_REFRESH_MS);
  const isStale = useIsDisconnected() || row.state !== 'online';
  const [isOpen, setOpen] = useState(false);
  const firing = new Map(alerts.flatMap((alert) => (alert.device === id ? [[alert.rule, alert]] : [])));
  const value = ({ metric }: OrderedMetric) => (
    <Value
      key={metric}
      metric={metric}
      value={values[metric] ?? null}
      unit={unitOf(units, metric)}
      label={unitOf(labels, metric)}
    />
  );
  return (
    <article
      class="card device-tile"
      data-key={id}
      data-stale={isStale}
      data-firing={toneOf([...firing.values()]) === 'bad'}
    >
      <h3 title={name}>{isReadOnly ? name : <a href={`/devices/${id}`}>{name}</a>}</h3>
      <div class="main-values">
        {main.map((each) => {
          const output = outputs.data?.find((one) => outputOf(one) === each.metric);
          return (
            <div key={each.metric} data-kind={values[each.metric] === null ? 'text' : each.kind}>
              {value(each)}
              {params && output && (
                <SwitchToggle
                  row={output}
                  params={params}
                  isOn={values[each.metric] === true}
                  onDone={outputs.reload}
                />
              )}
            </div>
          );
        })}
      </div>
      {day !== undefined && <Today row={row} day={day} isNamed={day.metric !== main[0]?.metric} />}
      <div class="tile-foot">
        {[...firing].map(([rule, alert]) => (
          <Badge key={rule} tone={toneOf([alert])}>
            {alert.isSilenced ? 'Silenced' : 'Alert'}: {rule}
          </Badge>
        ))}
        {row.state !== 'online' ? <StateBadge row={row} /> : row.isSimulated && <span>simulated</span>}
        {atMs !== null && <Ago atMs={atMs} />}
        <button type="button" aria-expanded={isOpen} aria-label={`More of ${name}`} onClick={() => setOpen(!isOpen)}>
          More
        </button>
      </div>
      {isOpen && (
        <div class="all-values">
          {[...main, ...other].map(value)}
          {diagnostic.length > 0 && <h4>Diagnostics</h4>}
          {diagnostic.map(value)}
          {actions && <div class="actions">{actions}</div>}
        </div>
      )}
    </article>
  );
}

/** `isNamed`: the figures are not those of the first value, so without a unit they need a label. */
function Today({ row, day, isNamed }: { row: DeviceRow; day: DeviceDay; isNamed: boolean }) {
  const { metric } = day;
  // Live readings extend the stored extremes until the next refresh.
  const range = useMemo(() => ({ low: day.low, high: day.high }), [day]);
  const live = row.older?.includes(metric) ? undefined : row.values[metric];
  if (typeof live === 'number' && (row.tsMs ?? row.lastSeenMs ?? 0) >= day.fromMs) {
    range.low = Math.min(live, range.low ?? live);
    range.high = Math.max(live, range.high ?? live);
  }
  const [low, high] = [range.low ?? 0, range.high ?? 0].map((each) => shown(metric, each, unitOf(row.units, metric)));
  const trend = day.trend.length >= TREND_POINTS_MIN ? day.trend : row.spark?.values;
  return (
    <div class="tile-day">
      {trend && <Spark values={trend} />}
      {range.low !== undefined && nowMs() < day.toMs && (
        <p>
          Today <b>{low?.text}</b> to <b>{high?.text}</b> {high?.symbol || (isNamed && high?.label)}
        </p>
      )}
    </div>
  );
}
