import { useState } from 'preact/hooks';
import type { ExportEvent, ExportRow } from '../../../../../core/history/events.ts';
import { localTime } from '../../../../../core/history/text-formats.ts';
import { Card, Empty, ErrorMessage, Segmented, SelectField, Table } from '../../components/index.ts';
import { runExport } from '../../export.ts';
import { useResource } from '../../hooks.ts';

const PERIODS = [
  ['1h', 'Hour'],
  ['1d', 'Day'],
  ['1mo', 'Month'],
] as const;
/** How far back each period is shown, and the length of its label. */
const SHOWN = { '1h': ['2d', 16], '1d': ['30d', 10], '1mo': ['365d', 7] } as const;
const AMOUNT = new Intl.NumberFormat('en', { maximumFractionDigits: 3 });

/** A counter's consumption in each period of the site's time zone, the newest first. */
export function ConsumptionCard({ device, counters }: { device: string; counters: string[] }) {
  const [every, setEvery] = useState<keyof typeof SHOWN>('1d');
  const [chosen = '', setMetric] = useState<string>();
  const metric = counters.includes(chosen) ? chosen : (counters[0] ?? '');
  const [from, labelLength] = SHOWN[every];
  const request = { device: [device], metric: [metric], from, every, counter: true };
  const { data, error } = useResource(JSON.stringify(request), async (signal) => {
    const found = { timeZone: 'UTC', rows: [] as ExportRow[] };
    const onEvent = (event: ExportEvent): void => {
      if (event.type === 'start') found.timeZone = event.timeZone;
      if (event.type === 'rows') found.rows.push(...event.rows);
    };
    const warnings = await runExport(request, onEvent, signal);
    return { ...found, warnings };
  });
  const rows = (data?.rows ?? []).toReversed().map(([timeMs, , , , , , , amount, unit, note]) => ({
    timeMs,
    amount: Number(amount),
    unit,
    note,
  }));
  const max = Math.max(...rows.map(({ amount }) => amount)) || 1;
  const actions = <Segmented label="Period" value={every} options={PERIODS} onChange={setEvery} />;
  return (
    <Card title="Consumption" id="consumption" hint={data && `${metric} · ${data.timeZone}`} actions={actions}>
      {counters.length > 1 && (
        <div class="card-body">
          <SelectField
            label="Counter"
            value={metric}
            options={counters.map((one) => [one, one] as const)}
            onChange={setMetric}
          />
        </div>
      )}
      <ErrorMessage error={data?.warnings.length ? new Error(data.warnings.join(' ')) : error} />
      <Table
        label="Consumption"
        rows={rows}
        rowKey={({ timeMs }) => timeMs}
        pageSize={14}
        empty={error ? null : <Empty title={data ? 'Consumption needs two readings.' : 'Loading…'} />}
        columns={[
          { label: 'From', cell: ({ timeMs }) => localTime(timeMs, data?.timeZone ?? 'UTC').slice(0, labelLength) },
          { label: 'Consumption', class: 'num', cell: ({ amount, unit }) => `${AMOUNT.format(amount)} ${unit}` },
          {
            label: 'Share',
            class: 'no-phone',
            cell: ({ amount }) => <meter aria-label="Share of the highest" max={max} value={amount} />,
          },
          { label: 'Note', cell: ({ note }) => note },
        ]}
      />
    </Card>
  );
}
