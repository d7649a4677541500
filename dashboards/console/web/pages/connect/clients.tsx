import { useState } from 'preact/hooks';
import { CLIENTS } from '../../../../../core/operations/clients.ts';
import type { ListedClient } from '../../../../../core/protocol/mqtt/clients.ts';
import { Card, type Column, Empty, Loaded, Table } from '../../components/index.ts';
import { count } from '../../format.ts';
import { useGateway } from '../../hooks.ts';
import { useIsOperator } from '../../session.ts';
import { useDeviceSearch } from '../devices/search.tsx';

const REFRESH_MS = 5_000;
const COLUMNS: Column<ListedClient>[] = [
  { label: 'Client ID', class: 'wide', cell: ({ id }) => id },
  {
    label: 'Account',
    cell: ({ account, kind }) => (kind === 'internal' ? `${account} (Lattice)` : account || 'A user'),
  },
  { label: 'Broker', cell: ({ broker }) => broker },
  {
    label: 'Subscriptions',
    class: 'wide',
    cell: ({ filters, subscriptions }) => [
      filters.map((filter) => <code key={filter}>{filter}</code>),
      subscriptions === 0 && 'None',
      subscriptions > filters.length && `and ${count(subscriptions - filters.length)} more`,
    ],
  },
  { label: 'Queued', class: 'num', cell: ({ queued }) => count(queued) },
  { label: 'In flight', class: 'num', cell: ({ inflight }) => count(inflight) },
  { label: 'Dropped', class: 'num', cell: ({ dropped }) => count(dropped) },
];

export function Clients() {
  const { query, input } = useDeviceSearch('Search clients', 'Name or topic');
  const list = useGateway(CLIENTS.list, { query: { query } }, REFRESH_MS);
  const { clients = [], total = 0, unreachable = [] } = list.data ?? {};
  const [showsOwn, setShowsOwn] = useState(false);
  const rows = clients.filter(({ kind, dropped }) => kind !== 'internal' || dropped > 0 || showsOwn || query !== '');
  const hidden = clients.length - rows.length;
  const hint = [
    `${count(total - hidden)} ${query ? 'found' : 'connected'}${hidden > 0 ? `, besides ${hidden} of Lattice's own` : ''}.`,
    total > clients.length ? `The first ${rows.length} are listed, longest queue first; search for the others.` : '',
    useIsOperator() ? '' : "Only operators see users' connections.",
  ];
  const gaps = unreachable.map((broker) => `${broker} did not respond`);
  const actions = (
    <>
      <button type="button" class="quiet" disabled={query !== ''} onClick={() => setShowsOwn(!showsOwn)}>
        {showsOwn ? 'Hide' : 'Show'} Lattice's own clients
      </button>
      {input}
    </>
  );
  return (
    <Card title="MQTT clients" id="clients" hint={list.data && hint.join(' ')} actions={actions}>
      {gaps.length > 0 && <p class="fault">This list is incomplete: {gaps.join('; ')}.</p>}
      <Loaded resource={list}>
        {() => (
          <Table
            label="MQTT clients"
            columns={COLUMNS}
            rows={rows}
            rowKey={(row) => clients.indexOf(row)}
            pageSize={10}
            empty={<Empty title="No clients found." />}
          />
        )}
      </Loaded>
    </Card>
  );
}
