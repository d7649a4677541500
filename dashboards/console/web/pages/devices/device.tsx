import { useState } from 'preact/hooks';
import { rolesOf } from '../../../../../core/protocol/field-kinds.ts';
import type { DeviceRow } from '../../../model/types.ts';
import { queryString } from '../../api.ts';
import { MetricChart } from '../../chart/index.ts';
import { Ago, Card, Empty, Facts, Page, Segmented } from '../../components/index.ts';
import { duration } from '../../format.ts';
import { useApi } from '../../hooks.ts';
import { useDevices } from '../../live.ts';
import { useIsOperator } from '../../session.ts';
import { SwitchCard } from '../automations/switch.tsx';
import { rangeParams } from '../explore/view.ts';
import { Inputs } from '../topics/inputs.tsx';
import { DeviceActions } from './actions.tsx';
import { CallCard } from './call.tsx';
import { ConsumptionCard } from './consumption.tsx';
import { kindOf } from './credentials.tsx';
import { UnfinishedEdits } from './edit-history.tsx';
import { MetricsCard } from './metrics.tsx';
import { Rejections } from './rejections.tsx';
import { StateBadge, unitOf, Values } from './row-parts.tsx';
import { ShadowCard } from './shadow.tsx';
import { deviceRoute } from './urls.ts';

/** The gateways' record of a device, which survives a console restart. */
interface Entry extends Pick<DeviceRow, 'units'> {
  metrics: DeviceRow['values'];
  lastSeenMs?: number;
  input?: string;
  availability?: string;
  roles?: Record<string, string>;
  settings?: Record<string, { label?: string }>;
}

const HOUR_MS = 3_600_000;
const SPANS = [
  [HOUR_MS / 4, '15 min'],
  [HOUR_MS, '1 h'],
  [24 * HOUR_MS, '24 h'],
  [7 * 24 * HOUR_MS, '7 d'],
  [30 * 24 * HOUR_MS, '30 d'],
  [365 * 24 * HOUR_MS, '1 y'],
] as const;
const CHARTS_AT_FIRST = 8;

export function DevicePage({ site, name }: { site: string; name: string }) {
  const route = deviceRoute(site, name);
  const { device: row, isLoading } = useDevices({ device: name, limit: 1 });
  const { data: entry, error, reload } = useApi<Entry>(`/api/gateway${route}`);
  const isOperator = useIsOperator();
  if (row === undefined && entry === undefined) {
    return (
      <Page title={name}>
        <Card>
          {isLoading || error === undefined ? (
            <Empty title="Loading…" />
          ) : (
            <Empty title={`There is no device named ${name}.`}>
              <a href="/devices">All devices</a>
            </Empty>
          )}
        </Card>
        <Inputs account={name} />
        <Rejections route={route} refreshMs={10_000} />
      </Page>
    );
  }
  const values = { ...entry?.metrics, ...row?.values };
  const roles = entry === undefined ? rolesOf(values) : (entry.roles ?? {});
  const counters = Object.keys(roles).filter((metric) => roles[metric] === 'counter');
  const lastSeenMs = row?.lastSeenMs ?? entry?.lastSeenMs ?? null;
  // The entry is reloaded after a change to the metric settings, whereas the row follows with the next reading.
  const units = { ...row?.units, ...entry?.units };
  const labels = Object.fromEntries(
    Object.entries(entry?.settings ?? {}).flatMap(([metric, { label }]) => (label ? [[metric, label]] : [])),
  );
  // Shadows, calls and passwords derived from the site key exist only on Lattice's own topics. Calls also need availability.
  const isNative = entry !== undefined && entry.input === undefined;
  const takesCalls = isNative && entry.availability !== undefined;
  const hasLogin = isNative || row?.hasAccount === true;
  return (
    <Page
      title={row?.name ?? name}
      hint={row && <StateBadge row={{ ...row, lastSeenMs }} />}
      actions={
        isOperator && (
          <DeviceActions route={route} name={name} row={row} kind={kindOf(entry?.input)} hasLogin={hasLogin} />
        )
      }
    >
      <Card>
        <div class="card-body device-facts">
          <Facts
            items={[
              ['Name', name],
              ['Location', row?.area ?? '–'],
              ['Model', row?.model ?? entry?.input ?? '–'],
              ['Last reading', <Ago key="ago" atMs={lastSeenMs ?? row?.importedUntilMs ?? null} />],
              ['Interval', row?.intervalMs ? duration(row.intervalMs) : '–'],
            ]}
          />
          {Object.keys(values).length > 0 && <Values values={values} units={units} labels={labels} />}
        </div>
      </Card>
      <UnfinishedEdits />
      <SwitchCard route={route} />
      <Inputs account={name} />
      <History name={name} row={row} values={values} units={units} labels={labels} />
      <MetricsCard route={route} name={name} onSaved={reload} />
      {counters.length > 0 && <ConsumptionCard device={name} counters={counters.sort()} />}
      <Rejections route={route} refreshMs={10_000} />
      <div class="columns">
        <ShadowCard route={route} isSupported={takesCalls} />
        {isOperator && takesCalls && <CallCard route={route} />}
      </div>
    </Page>
  );
}

function History({
  name,
  row,
  values,
  units,
  labels,
}: { name: string; row: DeviceRow | undefined } & Pick<DeviceRow, 'values' | 'units' | 'labels'>) {
  const endMs = row?.importedUntilMs;
  const [spanMs = SPANS[endMs === undefined ? 0 : 2][0], setSpanMs] = useState<number>();
  const [isAll, setIsAll] = useState(false);
  const metrics = Object.keys(values).filter((metric) => typeof values[metric] !== 'string');
  if (metrics.length === 0)
    return (
      <Card title="History">
        <Empty title="No numeric readings yet." />
      </Card>
    );
  const timeOf = (metric: string): number | undefined =>
    row?.values[metric] === undefined || row.older?.includes(metric)
      ? undefined
      : (row.tsMs ?? row.lastSeenMs ?? undefined);
  const actions = (
    <>
      <Segmented label="Time range" value={spanMs} options={SPANS} onChange={setSpanMs} />
      <a
        class="quiet"
        href={`/explore${queryString({ device: name, ...(endMs && rangeParams(endMs - spanMs, endMs + 1_000)) })}`}
      >
        Open in Explore
      </a>
    </>
  );
  return (
    <Card title="History" id="history" actions={actions}>
      <div class="card-body">
        <div class="columns">
          {metrics.slice(0, isAll ? undefined : CHARTS_AT_FIRST).map((metric) => (
            <MetricChart
              key={metric}
              device={name}
              metric={metric}
              spanMs={spanMs}
              endMs={endMs}
              unit={unitOf(units, metric)}
              label={unitOf(labels, metric)}
              value={values[metric] === null ? undefined : Number(values[metric])}
              atMs={timeOf(metric)}
            />
          ))}
        </div>
        {metrics.length > CHARTS_AT_FIRST && (
          <div class="actions">
            <button type="button" class="quiet" onClick={() => setIsAll(!isAll)}>
              {isAll ? 'Show fewer charts' : `Show all ${metrics.length} charts`}
            </button>
          </div>
        )}
      </div>
    </Card>
  );
}
