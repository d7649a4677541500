import { useState } from 'preact/hooks';
import type { ExportEvent, ExportRow } from '../../../../../core/history/events.ts';
import {
  BYTE_ORDER_MARK,
  columnsOf,
  csvDialect,
  csvEncoder,
  type Encoder,
} from '../../../../../core/history/text-formats.ts';
import { orderMetrics } from '../../../model/metric-order.ts';
import type { DeviceRow } from '../../../model/types.ts';
import { boundsOf } from '../../chart/index.ts';
import { Card, ErrorMessage, SelectField } from '../../components/index.ts';
import { runExport } from '../../export.ts';
import { count } from '../../format.ts';
import { useAction } from '../../hooks.ts';
import { saveCsv } from '../../save-file.ts';
import { useSite } from '../../site.ts';
import type { View } from './view.ts';

/** Over a longer range than this, a download of costs has daily rather than hourly rows, unless the user chooses the interval. */
const HOURLY_MS_MAX = 3 * 86_400_000;
const ROWS = [
  ['', 'Each reading'],
  ['15m', 'Every 15 minutes'],
  ['1h', 'Hourly'],
  ['1d', 'Daily'],
  ['1mo', 'Monthly'],
] as const;

export interface DownloadProps {
  view: Pick<View, 'devices' | 'metrics' | 'range'>;
  known: ReadonlyMap<string, DeviceRow>;
}

export function requestOf({ devices, metrics, range }: DownloadProps['view']) {
  const { fromMs, toMs } = boundsOf(range);
  return {
    device: devices,
    metric: metrics,
    from: new Date(fromMs).toISOString(),
    to: new Date(toMs + 1).toISOString(),
  };
}

export function DownloadCard(props: DownloadProps) {
  const [every, setEvery] = useState<(typeof ROWS)[number][0]>('');
  const hasCounter = props.view.devices
    .flatMap((device) => props.known.get(device) ?? [])
    .some((row) =>
      orderMetrics(row).some(({ metric, kind }) => kind === 'counter' && props.view.metrics.includes(metric)),
    );
  return (
    <Card title="Download">
      <div class="card-body">
        <SelectField label="Rows" value={every} options={ROWS} onChange={setEvery} />
        <div class="actions">
          <DownloadButton {...props} every={every} />
          {(every || hasCounter) && <DownloadButton {...props} every={every} cost />}
        </div>
      </div>
    </Card>
  );
}

/** Saves the view as the CSV of `lattice data export` in the browser's locale, with each device's name and location. */
export function DownloadButton({ view, known, every, cost }: DownloadProps & { every?: string; cost?: boolean }) {
  const [status, setStatus] = useState('');
  const site = useSite();
  const action = useAction();
  const named = (row: ExportRow): ExportRow => [
    ...row,
    known.get(row[1])?.name ?? row[1],
    known.get(row[1])?.area ?? '',
  ];
  const download = async (): Promise<void> => {
    // The browser moves blobs to disk as they grow.
    const parts: Blob[] = [];
    let encoder: Encoder | undefined;
    let rows = 0;
    const onEvent = (event: ExportEvent): void => {
      if (event.type === 'start')
        encoder = csvEncoder(event, [...columnsOf(event), 'name', 'location'], csvDialect(navigator.language));
      if (event.type !== 'rows') return;
      parts.push(new Blob([encoder?.rows(event.rows.map(named)) ?? '']));
      rows += event.rows.length;
      setStatus(`${count(rows)} rows…`);
    };
    const { fromMs, toMs } = boundsOf(view.range);
    const usual = cost ? (toMs - fromMs > HOURLY_MS_MAX ? '1d' : '1h') : undefined;
    const request = { ...requestOf(view), site, every: every || usual, cost: cost || undefined };
    const warnings = await runExport(request, onEvent).finally(() => setStatus(''));
    setStatus([rows === 0 ? 'No readings in this time range.' : `Saved ${count(rows)} rows.`, ...warnings].join(' '));
    if (rows === 0) return;
    saveCsv(`${site ?? 'lattice'}-${request.from.slice(0, 10)}.csv`, [BYTE_ORDER_MARK, encoder?.head ?? '', ...parts]);
  };
  return (
    <>
      <button type="button" class="quiet" aria-disabled={action.isBusy} onClick={() => action.run(download)}>
        {cost ? 'Download with costs' : 'Download CSV'}
      </button>
      <span role="status">{status}</span>
      <ErrorMessage error={action.error} />
    </>
  );
}
