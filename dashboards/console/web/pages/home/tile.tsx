import type { ComponentChildren } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import { DAY_MS } from '../../../../../core/base/time/units.ts';
import { AUTOMATIONS } from '../../../../../core/operations/automations.ts';
import type { ActiveAlert } from '../../../../../core/protocol/alerts/alert-rules.ts';
import { type OrderedMetric, OUTPUT, orderMetrics } from '../../../model/metric-order.ts';
import type { DeviceDay, DeviceRow, TileData } from '../../../model/types.ts';
import { missingText, toneOf } from '../../alert-tone.ts';
import { AMOUNT } from '../../chart/index.ts';
import { Ago, Badge, Icon, Spark } from '../../components/index.ts';
import { metricLabel, shown } from '../../format.ts';
import { useGateway } from '../../hooks.ts';
import { nowMs, useIsDisconnected } from '../../live.ts';
import { useMayOperate } from '../../session.ts';
import { atSite, useSite } from '../../site.ts';
import { display, unitIn } from '../../units.ts';
import { AlarmLimits } from '../alerts/device-alarms.tsx';
import { Overrides, outputOf, SwitchToggle } from '../automations/switch.tsx';
import { RowValue, StateBadge, unitOf } from '../devices/row-parts.tsx';
import { lookOf } from './looks.ts';

const OUTPUTS_REFRESH_MS = 30_000;
/** With fewer stored points, as on a new site, the trend shows the last minutes instead of the last day. */
const TREND_POINTS_MIN = 4;

export interface DeviceTileProps extends TileData {
  /** Firing alerts; those of other devices are ignored. */
  alerts?:
    | readonly Pick<
        ActiveAlert,
        'rule' | 'ruleLabel' | 'device' | 'isSilenced' | 'severity' | 'isMissing' | 'isFlapping' | 'metric'
      >[]
    | undefined;
  /** Needed for the switches. */
  site?: string | undefined;
  /** Shown under "More". */
  actions?: ComponentChildren;
  /** No link, no switch and no request. */
  isReadOnly?: boolean;
}

export function DeviceTile(props: DeviceTileProps) {
  const { row, day, amounts, overrides, alerts = [], site, actions, isReadOnly = false } = props;
  const { id, name, values, lastSeenMs, importedUntilMs: atMs = lastSeenMs } = row;
  const href = atSite(`/devices/${id}`, useSite());
  const metrics = useMemo(() => orderMetrics(row), [row]);
  const { main = [], other = [], diagnostic = [] } = Object.groupBy(metrics, ({ group }) => group);
  const [maySwitch, isOwn] = [useMayOperate(), useSite() === undefined];
  const hasOutputs = isOwn && !isReadOnly && main.some(({ metric, kind }) => kind === 'state' && OUTPUT.test(metric));
  const params = hasOutputs && site !== undefined ? { site, device: id } : undefined;
  const outputs = useGateway(AUTOMATIONS.outputs, params && { params }, OUTPUTS_REFRESH_MS);
  const own = alerts.filter(({ device }) => device === id);
  const lacksValue = own.some(({ isMissing, metric = '' }) => isMissing && row.older?.includes(metric));
  const isStale = useIsDisconnected() || row.state !== 'online' || lacksValue;
  const [isOpen, setOpen] = useState(false);
  const firing = new Map(own.map((alert) => [`${alert.rule} ${alert.isMissing}`, alert]));
  const value = ({ metric }: OrderedMetric) => <RowValue key={metric} row={row} metric={metric} />;
  const look = (metric = '') =>
    lookOf(metric, shown(metric, values[metric] ?? null, unitIn(row, metric), unitOf(row.states, metric)));
  const [icon, hue] = look(main[0]?.metric);
  return (
    <article
      class="card device-tile"
      data-key={id}
      data-hue={hue}
      data-plain={!main.some(({ kind }) => kind === 'gauge')}
      data-stale={isStale}
      data-firing={toneOf([...firing.values()]) === 'bad'}
    >
      <header>
        <h3 title={name}>{isReadOnly ? name : <a href={href}>{name}</a>}</h3>
        <Icon of={icon} />
      </header>
      <div class="main-values">
        {main.map((each) => {
          const output = outputs.data?.find((one) => outputOf(one) === each.metric);
          const [icon, hue] = look(each.metric);
          return (
            <div key={each.metric} data-hue={hue} data-kind={values[each.metric] === null ? 'text' : each.kind}>
              <Icon of={icon} />
              {each.kind === 'counter' ? <Amount row={row} amounts={amounts} metric={each.metric} /> : value(each)}
              {maySwitch && params && output && (
                <SwitchToggle
                  row={output}
                  rows={[row]}
                  params={params}
                  isOn={values[each.metric] === true}
                  onDone={outputs.reload}
                />
              )}
            </div>
          );
        })}
      </div>
      <Overrides device={row} overrides={overrides} outputs={outputs} params={params} />
      {day !== undefined && (
        <LastDay hue={look(day.metric)[1]} row={row} day={day} isNamed={day.metric !== main[0]?.metric} />
      )}
      <div class="tile-foot">
        <AlarmLimits row={row} metric={main[0]?.metric} />
        {[...firing].map(([key, alert]) => (
          <Badge key={key} tone={toneOf([alert])}>
            {alert.isSilenced ? 'Silenced' : alert.isMissing ? missingText(alert.isFlapping) : 'Alert'}:{' '}
            {alert.ruleLabel ?? alert.rule}
          </Badge>
        ))}
        {row.state !== 'online' || row.isAway ? <StateBadge row={row} /> : row.isSimulated && <span>simulated</span>}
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

/** Shows today's consumption for a counter, such as an energy meter. The tile's "More" button reveals the cumulative reading. */
function Amount({ row, amounts, metric }: TileData & { metric: string }) {
  const { amount, notes = '' } = amounts?.find((each) => each.metric === metric && nowMs() < each.toMs) ?? {};
  const name = (unitOf(row.labels, metric) ?? metricLabel(metric)).replace(/ (?:today|total)$/i, '');
  const caveat = /doubtful/.test(notes) ? ', doubtful' : /estimated|gap|jump/.test(notes) ? ', about' : '';
  const { show, symbol } = display(metric, unitIn(row, metric)).difference;
  return (
    <span class="value" data-metric={metric}>
      <small>{`${name} today${caveat}`}</small> <b>{amount === undefined ? '–' : AMOUNT.format(show(amount))}</b>
      <small> {symbol}</small>
    </span>
  );
}

/** `isNamed`: the figures are not those of the first value, so without a unit they need a label. */
function LastDay({ row, day, hue, isNamed }: { hue: string; row: DeviceRow; day: DeviceDay; isNamed: boolean }) {
  const { metric } = day;
  // Live readings extend the stored extremes until the next refresh.
  const range = useMemo(() => ({ ...day.last24h }), [day]);
  const live = row.older?.includes(metric) ? undefined : row.values[metric];
  if (typeof live === 'number' && (row.tsMs ?? row.lastSeenMs ?? 0) >= nowMs() - DAY_MS) {
    range.low = Math.min(live, range.low ?? live);
    range.high = Math.max(live, range.high ?? live);
  }
  const [low, high] = [range.low ?? 0, range.high ?? 0].map((each) => shown(metric, each, unitIn(row, metric)));
  const trend = day.trend.length >= TREND_POINTS_MIN ? day.trend : row.spark?.values;
  return (
    <div class="tile-day" data-hue={hue}>
      {trend && <Spark values={trend} />}
      {range.low !== undefined && (
        <p>
          <span title="Lowest and highest in the last 24 hours">24 h:</span> <b>{low?.text}</b> to <b>{high?.text}</b>{' '}
          {high?.symbol || (isNamed && high?.label)}
        </p>
      )}
    </div>
  );
}
