import { useState } from 'preact/hooks';
import { DEVICES } from '../../../../../core/operations/devices.ts';
import { Ago, Badge, Card, Empty, Loaded, Page, Pager, Table } from '../../components/index.ts';
import { count } from '../../format.ts';
import { useGateway } from '../../hooks.ts';
import { useDevices } from '../../live.ts';
import { StateBadge } from './row-parts.tsx';
import { useDeviceSearch } from './search.tsx';

const PAGE_ROWS = 25;
const REFRESH_MS = 60_000;

export function DeviceHealth() {
  const { offset, turnTo } = useDeviceSearch();
  const { rows, matched, isLoading } = useDevices({ show: 'not-online', sort: 'location', offset, limit: PAGE_ROWS });
  const [first, setFirst] = useState(0);
  const list = useGateway(DEVICES.batteries, { query: { offset: first, limit: PAGE_ROWS } }, REFRESH_MS);
  const { total = 0, batteries = [] } = list.data ?? {};
  return (
    <Page title="Batteries and silent devices">
      <Card title="Not reporting">
        <Table
          label="Not reporting"
          rows={rows}
          rowKey={({ id }) => id}
          empty={<Empty title={isLoading ? 'Loading…' : 'No device is silent or offline.'} />}
          columns={[
            { label: 'Device', cell: ({ id, name }) => <a href={`/devices/${id}`}>{name}</a> },
            { label: 'State', cell: (row) => <StateBadge row={row} /> },
            { label: 'Location', cell: ({ area }) => area },
            { label: 'Last seen', class: 'num', cell: ({ lastSeenMs }) => <Ago atMs={lastSeenMs} /> },
          ]}
        />
        <Pager offset={offset} limit={PAGE_ROWS} total={matched} onChange={turnTo} />
      </Card>
      <Card title="Batteries">
        <Loaded resource={list}>
          {() => (
            <Table
              label="Batteries"
              rows={batteries}
              rowKey={({ device }) => device}
              empty={<Empty title="No device reports a battery." />}
              columns={[
                { label: 'Device', cell: ({ device, label }) => <a href={`/devices/${device}`}>{label || device}</a> },
                {
                  label: 'Battery',
                  class: 'wide',
                  cell: ({ isLow, isPercent, charge }) => (
                    <span class="battery" data-low={isLow} style={{ '--charge': `${charge}%` }}>
                      <Badge tone={isLow ? 'bad' : 'ok'}>{isLow ? 'Low' : 'OK'}</Badge>
                      {isPercent && <b>{count(charge)}%</b>}
                    </span>
                  ),
                },
                { label: 'Location', cell: ({ location }) => location },
                { label: 'Last seen', class: 'num', cell: ({ lastSeenMs }) => <Ago atMs={lastSeenMs ?? null} /> },
              ]}
            />
          )}
        </Loaded>
        <Pager offset={first} limit={PAGE_ROWS} total={total} onChange={setFirst} />
      </Card>
    </Page>
  );
}
