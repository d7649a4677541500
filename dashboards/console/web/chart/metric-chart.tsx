import type { ComponentChildren } from 'preact';
import type { MetricKind } from '../../model/metric-order.ts';
import { Menu } from '../components/menu.tsx';
import { metricLabel, withUnit } from '../format.ts';
import { Bands, type BandsProps } from './bands.tsx';
import { Bars } from './bars.tsx';
import { Marks } from './marks.tsx';
import { Timeline } from './timeline.tsx';

interface MetricChartProps extends Omit<BandsProps, 'devices' | 'label' | 'latest'> {
  device: string;
  kind: MetricKind;
  /** The words for true and false, such as `open/closed`. With them, a numeric metric is charted as a state. */
  states?: string | undefined;
  label?: string | undefined;
  value?: number | boolean | string | null | undefined;
  /** The newest value's timestamp. */
  atMs?: number | undefined;
  /** The alarm limits to show below a chart that cannot draw them. */
  limits?: ComponentChildren;
}

/** The chart that suits a metric's kind. Without `actions`, `onZoom` and `onSpike`, it only shows. */
export function MetricChart({ kind: ownKind, value, atMs, limits, ...given }: MetricChartProps) {
  const { device, metric, unit, states, actions, label = metricLabel(metric) } = given;
  const kind = states && ownKind === 'gauge' ? 'state' : ownKind;
  const props = { ...given, label };
  const latest = typeof value === 'number' && atMs !== undefined ? ([atMs, value] as const) : undefined;
  return (
    <section class="chart" data-metric={metric}>
      <header>
        <h3>{label}</h3>
        {value !== undefined && kind !== 'event' && <b>{withUnit(metric, value, unit, states)}</b>}
      </header>
      {kind === 'gauge' && <Bands {...props} devices={[{ id: device, label }]} latest={latest} />}
      {kind === 'counter' && <Bars {...props} />}
      {(kind === 'state' || kind === 'text') && <Timeline {...props} isText={kind === 'text'} />}
      {kind === 'event' && <Marks {...props} />}
      {kind !== 'gauge' && actions && (
        <div class="actions chart-actions">
          {limits}
          <Menu label={`Actions for ${label}`} isCompact>
            {actions}
          </Menu>
        </div>
      )}
    </section>
  );
}

export function DailyBars({ days = 14, ...props }: Omit<MetricChartProps, 'kind' | 'range'> & { days?: number }) {
  return <MetricChart {...props} kind="counter" range={{ spanMs: days * 86_400_000 }} />;
}
