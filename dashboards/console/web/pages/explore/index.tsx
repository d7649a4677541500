import { useMemo } from 'preact/hooks';
import type { DeviceList, DeviceRow } from '../../../model/types.ts';
import { queryString } from '../../api.ts';
import { Chart, HistoryWarnings, useHistories } from '../../chart/index.ts';
import { Card, Empty, ErrorMessage, Page } from '../../components/index.ts';
import { duration, shown, withUnit } from '../../format.ts';
import { useApi } from '../../hooks.ts';
import { setParams, useUrl } from '../../router.ts';
import { DownloadCard } from './download.tsx';
import { DevicePicker, MetricPicker } from './pickers.tsx';
import { RangePicker } from './range-picker.tsx';
import { rangeParams, type View, viewOf } from './view.ts';

const REFRESH_MS = 10_000;

export function ExplorePage() {
  const url = useUrl();
  const view = useMemo(() => viewOf(url.searchParams), [url]);
  const { devices, metrics } = view;
  const path = devices.length === 0 ? undefined : `/api/devices${queryString({ ids: devices.join() })}`;
  const { data } = useApi<DeviceList>(path, REFRESH_MS);
  // Rows are kept across changes of the selection, so that names do not flicker while the next ones load.
  const known = useMemo(() => new Map<string, DeviceRow>(), []);
  for (const row of data?.rows ?? []) known.set(row.id, row);
  const isReady = devices.length > 0 && metrics.length > 0;
  return (
    <Page title="Explore">
      <ErrorMessage error={view.faults.length > 0 ? new Error(view.faults.join(' ')) : undefined} />
      <div class="explore">
        <div class="stack">
          <DevicePicker view={view} known={known} />
          {devices.length > 0 && <MetricPicker view={view} known={known} />}
        </div>
        <div class="stack">
          <RangePicker view={view} />
          {isReady ? (
            metrics.map((metric) => <MetricCard key={metric} metric={metric} view={view} known={known} />)
          ) : (
            <Card>
              <Empty title={devices.length === 0 ? 'Choose devices to compare' : 'Choose a metric'}>
                <p>Each metric gets a chart, with a line for each device. Drag across a chart to zoom in.</p>
              </Empty>
            </Card>
          )}
          {isReady && <DownloadCard view={view} known={known} />}
        </div>
      </div>
    </Page>
  );
}

function MetricCard({ metric, view, known }: { metric: string; view: View; known: ReadonlyMap<string, DeviceRow> }) {
  const { devices, range } = view;
  const { data, error } = useHistories(
    devices.map((device) => ({ device, metric })),
    range,
  );
  const unit = devices.map((device) => known.get(device)?.units?.[metric]).find(Boolean);
  const { label, symbol } = shown(metric, 0, unit);
  const names = devices.map((device) => known.get(device)?.name ?? device);
  const lines = devices.map((device, index) => ({
    label: names.filter((name) => name === names[index]).length > 1 ? `${names[index]} (${device})` : names[index]!,
    points: data?.histories[index]?.points ?? [],
  }));
  return (
    <Card title={label} hint={[symbol, data && `means of ${duration(data.bucketMs)}`].filter(Boolean).join(' · ')}>
      <ErrorMessage error={error} />
      <HistoryWarnings data={data} />
      <div class="card-body" data-metric={metric}>
        <Chart
          label={label}
          lines={lines}
          fromMs={data?.fromMs ?? 0}
          toMs={data?.toMs ?? 0}
          bucketMs={data?.bucketMs ?? 0}
          isMeans
          height={view.metrics.length === 1 ? 340 : 220}
          format={(value) => withUnit(metric, value, unit)}
          note={data === undefined ? (error ? 'No history.' : 'Loading…') : undefined}
          onZoom={(fromMs, toMs) => setParams(rangeParams(fromMs, toMs))}
        />
      </div>
    </Card>
  );
}
