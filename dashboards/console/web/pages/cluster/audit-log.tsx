import { useState } from 'preact/hooks';
import { SITE } from '../../../../../core/operations/site.ts';
import { gateway, gatewayUrl } from '../../api.ts';
import { Card, Empty, Loaded, Pager, Table, Time } from '../../components/index.ts';
import { useResource } from '../../hooks.ts';

const REFRESH_MS = 5_000;
const PAGE_SIZE = 25;
const DETAIL_LENGTH_MAX = 200;
/** The KV key of the audit log's head. Entries are read from the KV store, since the audit route only exports the whole log. */
const HEAD_KEY = 'lattice/ledger/head';
const entryKey = (sequence: number): string => `lattice/ledger/entries/${String(sequence).padStart(16, '0')}`;

interface Entry {
  sequence: number;
  atMs: number;
  author: string;
  act: string;
  details: Record<string, unknown>;
}

export function AuditLog() {
  const [offset, setOffset] = useState(0);
  const [total, setTotal] = useState(0);
  const page = useResource(
    String(offset),
    async (signal) => {
      const [head] = await readValues<{ sequence: number }>({ key: HEAD_KEY }, signal);
      setTotal(head?.sequence ?? 0);
      const end = (head?.sequence ?? 0) - offset + 1;
      if (end <= 1) return [];
      return readValues<Entry>({ from: entryKey(Math.max(1, end - PAGE_SIZE)), to: entryKey(end) }, signal);
    },
    REFRESH_MS,
  );
  const download = (
    <a class="quiet" href={gatewayUrl(SITE.auditLog)} download="audit-log.ndjson">
      Download
    </a>
  );
  return (
    <Card
      title="Audit log"
      hint={
        <>
          Check its signatures with <code>lattice audit verify</code>
        </>
      }
      actions={total > 0 && download}
    >
      <Loaded resource={page}>
        {(entries) => (
          <Table
            label="Audit log"
            rows={entries.toReversed()}
            rowKey={({ sequence }) => sequence}
            empty={<Empty title="No entries yet. Changes by operators appear here." />}
            columns={[
              { label: 'Time', cell: ({ atMs }) => <Time atMs={atMs} /> },
              { label: 'Operation', cell: ({ act }) => <b>{act}</b> },
              { label: 'By', cell: ({ author, details: { by } }) => (typeof by === 'string' && by) || author },
              { label: 'Details', class: 'wide', cell: (entry) => <span class="hint">{detailsOf(entry)}</span> },
              { label: 'Entry', class: 'num', cell: ({ sequence }) => sequence },
            ]}
          />
        )}
      </Loaded>
      <Pager offset={offset} limit={PAGE_SIZE} total={total} onChange={setOffset} />
    </Card>
  );
}

async function readValues<Value>(range: Record<string, string>, signal: AbortSignal): Promise<Value[]> {
  const { keyValues } = await gateway(SITE.range, { query: range, signal });
  return keyValues.map(({ value }) => JSON.parse(value));
}

function detailsOf({ details: { by: _, ...details } }: Entry): string {
  return Object.entries(details)
    .map(([key, value]) => `${key}: ${typeof value === 'string' ? value : JSON.stringify(value)}`)
    .map((text) => (text.length > DETAIL_LENGTH_MAX ? `${text.slice(0, DETAIL_LENGTH_MAX)}…` : text))
    .join(' · ');
}
