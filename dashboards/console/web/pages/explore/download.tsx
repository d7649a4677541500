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
import { boundsOf, coverOf, inUsUnits } from '../../chart/index.ts';
import { Card, ErrorMessage, SelectField } from '../../components/index.ts';
import { runExport } from '../../export.ts';
import { count } from '../../format.ts';
import { useAction } from '../../hooks.ts';
import { saveCsv } from '../../save-file.ts';
import { useSite } from '../../site.ts';
import { unitIn, unitSystem } from '../../units.ts';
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

function countersIn({ view, known }: DownloadProps): string[] {
  const kinds = view.devices.flatMap((device) => known.get(device) ?? []).flatMap(orderMetrics);
  return view.metrics.filter((name) => kinds.find(({ metric }) => metric === name)?.kind === 'counter');
}

export function DownloadCard(props: DownloadProps) {
  const [every, setEvery] = useState<(typeof ROWS)[number][0]>('');
  const hasCounter = countersIn(props).length > 0;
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

/** Saves the view as the CSV of `lattice data export` in the browser's locale and the charts' units, with each device's name and location. */
export function DownloadButton({ view, known, every, cost }: DownloadProps & { every?: string; cost?: boolean }) {
  const [status, setStatus] = useState('');
  const site = useSite();
  const action = useAction();
  const isUs = unitSystem() === 'us';
  const added = [...(isUs ? ['stored_unit'] : []), 'name', 'location'];
  const named = (row: ExportRow): ExportRow => [
    ...(isUs ? inUsUnits(row, unitIn(known.get(row[1]), row[2])) : row),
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
        encoder = csvEncoder(event, [...columnsOf(event), ...added], csvDialect(navigator.language));
      if (event.type !== 'rows') return;
      parts.push(new Blob([encoder?.rows(event.rows.map(named)) ?? '']));
      rows += event.rows.length;
      setStatus(`${count(rows)} rows…`);
    };
    const bounds = boundsOf(view.range);
    const usual = cost ? (bounds.toMs - bounds.fromMs > HOURLY_MS_MAX ? '1d' : '1h') : undefined;
    const request = { site, device: view.devices, every: every || usual, cost: cost || undefined };
    // Up to now, a counter's bars start later than the other charts.
    const counters = countersIn({ view, known });
    const warnings: string[] = [];
    for (const [isCounter, metric] of Map.groupBy(view.metrics, (name) => counters.includes(name))) {
      const cover = coverOf(view.range, bounds, isCounter);
      warnings.push(...(await runExport({ ...request, ...cover, metric }, onEvent).finally(() => setStatus(''))));
    }
    setStatus([rows === 0 ? 'No readings in this time range.' : `Saved ${count(rows)} rows.`, ...warnings].join(' '));
    if (rows === 0) return;
    saveCsv(`${site ?? 'lattice'}-${new Date(bounds.fromMs).toISOString().slice(0, 10)}.csv`, [
      BYTE_ORDER_MARK,
      encoder?.head ?? '',
      ...parts,
    ]);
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
