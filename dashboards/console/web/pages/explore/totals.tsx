import { useState } from 'preact/hooks';
import type { ExportEvent, ExportRow } from '../../../../../core/history/events.ts';
import { localTime } from '../../../../../core/history/text-formats.ts';
import { boundsOf, coverOf } from '../../chart/index.ts';
import { ErrorMessage, Form, SelectField, Table, TextField } from '../../components/index.ts';
import { runExport } from '../../export.ts';
import { useAction } from '../../hooks.ts';
import { numberOf } from '../../input.ts';
import { useSite } from '../../site.ts';
import { display, unitIn } from '../../units.ts';
import type { DownloadProps } from './download.tsx';

const SIDES = (['above', 'below'] as const).map((side) => [side, side] as const);
const PERIODS = (['day', 'week', 'month'] as const).map((every) => [every, every] as const);
/** Column positions, counted from the end of an export row. They hold when the export request has either `above` or `below`, not both. */
const CELL = { hours: -3, degreeDays: -2, unknown: -1 };

type Line = { title: string; rows: ExportRow[] };

/** Hours beyond a limit and degree days of one metric, for each device and period. */
export function Totals({ metric, view, known }: DownloadProps & { metric: string }) {
  const [form, setForm] = useState({ side: 'above', limit: '', every: 'day' });
  const [result, setResult] = useState<{ key: string; lines: Line[]; warnings: string[] }>();
  const site = useSite();
  const action = useAction();
  const unit = display(metric, view.devices.map((id) => unitIn(known.get(id), metric)).find(Boolean));
  const key = JSON.stringify([form, view.devices, view.range]);
  const edit = (name: keyof typeof form) => (value: string) => setForm((old) => ({ ...old, [name]: value }));
  const calculate = async (): Promise<void> => {
    const limit = { [form.side]: unit.store(numberOf('Limit', form.limit, unit.symbol)) };
    const events: ExportEvent[] = [];
    const cover = coverOf(view.range, boundsOf(view.range));
    const request = {
      ...cover,
      site,
      device: view.devices,
      metric: [metric],
      every: form.every,
      ...limit,
      storedUnits: true,
    };
    const warnings = await runExport(request, (event) => events.push(event));
    const { timeZone = 'UTC' } = events.find((event) => event.type === 'start') ?? {};
    const all = events.flatMap((event) => (event.type === 'rows' ? event.rows : []));
    const lines = [...Map.groupBy(all, ([, device]) => device)].flatMap(([device, rows]) => [
      { title: `${known.get(device)?.name ?? device}, total`, rows },
      ...rows.map((row) => ({ title: localTime(row[0], timeZone).slice(0, 10), rows: [row] })),
    ]);
    setResult({ key, lines, warnings });
  };
  const sum =
    (at: number, factor = 1) =>
    ({ rows }: Line): string => {
      if (rows.every((row) => row.at(at) === null)) return 'unknown';
      const isEstimated = at !== CELL.unknown && rows.some((row) => String(row[9]).includes('estimated'));
      return (isEstimated ? 'about ' : '') + rows.reduce((all, row) => all + factor * Number(row.at(at)), 0).toFixed(1);
    };
  const hasDegrees = /^°[CF]$/.test(unit.symbol);
  const columns = [
    { label: 'From', cell: ({ title }: Line) => title, class: 'wide' },
    { label: `Hours ${form.side}`, cell: sum(CELL.hours) },
    hasDegrees && { label: `Degree days (${unit.symbol})`, cell: sum(CELL.degreeDays, unit.difference.show(1)) },
    { label: 'Hours without readings', cell: sum(CELL.unknown) },
  ];
  const { lines = [], warnings = [] } = result?.key === key ? result : {};
  return (
    <details class="totals">
      <summary>Hours above or below a limit{hasDegrees && ', and degree days'}</summary>
      <Form action={action} onSubmit={calculate}>
        <SelectField label="Hours" value={form.side} options={SIDES} onChange={edit('side')} />
        <TextField label="Limit" hint={unit.symbol} value={form.limit} onInput={edit('limit')} />
        <SelectField label="Per" value={form.every} options={PERIODS} onChange={edit('every')} />
        <button type="submit" class="primary" aria-disabled={action.isBusy}>
          Calculate
        </button>
        <ErrorMessage error={action.error ?? (warnings.length > 0 ? new Error(warnings.join(' ')) : undefined)} />
      </Form>
      <Table
        label="Totals"
        columns={columns}
        rows={lines}
        rowKey={(line) => lines.indexOf(line)}
        pageSize={32}
        empty=""
      />
    </details>
  );
}
