import type { ClockOffsets, Overview, TimeOverview } from '../../../model/types.ts';
import { Chart } from '../../chart/index.ts';
import { Badge, Card, ErrorMessage, Table } from '../../components/index.ts';
import { fine, signedFine } from '../../format.ts';
import { useApi } from '../../hooks.ts';

const REFRESH_MS = 5_000;
/** The spacing of clock samples while no page is open; the chart must not draw it as a gap. */
const SAMPLE_MS_MAX = 30_000;
const SOURCES = { none: 'nothing', relative: 'mesh time', absolute: 'UTC' } as const;

export function Clocks({ overview: { time } }: { overview: Overview }) {
  const { data, error } = useApi<ClockOffsets>(time === null ? undefined : '/api/clock-offsets', REFRESH_MS);
  if (time === null) return null;
  const lines = (data?.gateways ?? []).map(({ id, points }) => ({ label: id, points }));
  const toMs = data?.atMs ?? 0;
  return (
    <Card title="Clocks" id="time" hint={hintOf(time)}>
      <ErrorMessage error={error} />
      <div class="card-body">
        <h3>Offset from mesh time, in ms</h3>
        <Chart
          label="clock offsets"
          lines={lines}
          fromMs={Math.min(toMs - 60_000, ...lines.map(({ points }) => points[0]?.[0] ?? toMs))}
          toMs={toMs}
          bucketMs={SAMPLE_MS_MAX}
          format={signedFine}
          note="No measurements yet."
        />
      </div>
      <Table
        label="Clocks"
        rows={time.rows}
        rowKey={({ id }) => id}
        columns={[
          { label: 'Gateway', cell: ({ id }) => <b>{id}</b> },
          { label: 'State', cell: ({ id }) => <State fault={time.faults.find((fault) => fault.id === id)?.fault} /> },
          { label: 'Synchronized with', cell: ({ kind }) => SOURCES[kind] },
          { label: 'Offset', class: 'num', cell: ({ kind, behindMs }) => kind !== 'none' && signedFine(-behindMs) },
          {
            label: 'Uncertainty',
            class: 'num',
            cell: ({ uncertaintyMs: ms }) => (ms === undefined ? 'unknown' : `± ${fine(ms)}`),
          },
          {
            label: 'Frequency correction',
            class: 'num',
            cell: ({ frequencyPpm: ppm }) => `${ppm < 0 ? '−' : '+'}${Math.abs(ppm).toFixed(2)} ppm`,
          },
          { label: 'Round trip', class: 'num', cell: ({ roundTripMsMin: ms }) => ms !== undefined && fine(ms) },
        ]}
      />
      {time.faults.length > 0 && <p class="fault">{time.faults.map(({ text }) => `${text}.`).join(' ')}</p>}
    </Card>
  );
}

function State({ fault }: { fault: TimeOverview['faults'][number]['fault'] | undefined }) {
  if (fault === undefined) return <Badge tone="ok">Synchronized</Badge>;
  if (fault === 'wrong') return <Badge tone="bad">Wrong time</Badge>;
  if (fault === 'alarmed') return <Badge tone="bad">Too uncertain</Badge>;
  return <Badge tone="warn">{fault === 'apart' ? 'Outlier' : 'Not synchronized'}</Badge>;
}

function hintOf({ master, reference, rows }: TimeOverview): string {
  const who = master === null ? 'No time master' : `Time master ${master.id}`;
  const pinned = rows.find(({ isMaster }) => isMaster)?.pinned;
  if (pinned !== undefined) return `${who} · ${pinned}`;
  if (reference === null) return who;
  const { kind, servers, lastSample, fault } = reference;
  const selected = servers.filter(({ status }) => status === 'selected').length;
  const source = servers.length === 0 ? kind : `${kind}, ${selected} of ${servers.length} servers selected`;
  return [who, source, lastSample && `± ${fine(lastSample.uncertaintyMs)}`, fault?.detail].filter(Boolean).join(' · ');
}
