import { useState } from 'preact/hooks';
import { DEVICES } from '../../../../../core/operations/devices.ts';
import { DEVICE_SORTS } from '../../../../../core/protocol/devices/listing.ts';
import type { DeviceRow } from '../../../model/types.ts';
import { gateway } from '../../api.ts';
import { Ago, Card, Empty, FormDialog, Page, Pager, Segmented, Spark, Table } from '../../components/index.ts';
import { count } from '../../format.ts';
import { useDevices, useOverview } from '../../live.ts';
import { useUrl } from '../../router.ts';
import { useIsOperator } from '../../session.ts';
import { atSite, useSite } from '../../site.ts';
import { BulkActions } from './bulk-actions.tsx';
import { LabelDialog } from './label-dialog.tsx';
import { OtherSites } from './other-sites.tsx';
import { StateBadge, Values } from './row-parts.tsx';
import { useDeviceSearch, whereOf } from './search.tsx';
import { ADD_DEVICE_URL, HEALTH_URL, IMPORT_URL } from './urls.ts';
import { WaitingPis } from './waiting.tsx';

const PAGE_ROWS = 50;
const SELECTED_MAX = 200;
const VALUES_MAX = 4;
const SHOWS = [
  ['all', 'All'],
  ['online', 'Online'],
  ['silent', 'Silent'],
  ['offline', 'Offline'],
  ['alarm', 'In alarm'],
  ['never', 'No reading'],
] as const;
const BATTERIES: [string, string][] = [
  ['', 'Any battery'],
  ['low', 'Battery low'],
  ['30', 'Below 30%'],
  ['50', 'Below 50%'],
];

export function DeviceList() {
  const params = useUrl().searchParams;
  const isOperator = useIsOperator();
  const [connected, overview] = [useSite(), useOverview()];
  const { site = '', devices: counts } = (connected ? undefined : overview) ?? {};
  const { query, offset, change, turnTo, input } = useDeviceSearch();
  const show = SHOWS.find(([value]) => value === params.get('show'))?.[0] ?? 'all';
  const sort = DEVICE_SORTS.find((key) => key === params.get('sort')) ?? 'name';
  const order = params.get('order') === 'desc' ? 'desc' : 'asc';
  const typed = connected ? '' : (params.get('battery') ?? '');
  const battery = typed === 'low' ? typed : +typed > 0 && +typed <= 100 ? +typed : undefined;
  const { rows, matched, isLoading } = useDevices({ query, show, battery, sort, order, offset, limit: PAGE_ROWS });
  const isNarrowed = query !== '' || battery !== undefined;
  const [isRemoving, setRemoving] = useState(false);
  // Undefined unless the operator is selecting. A selection outlasts searching and paging.
  const [selected, setSelected] = useState<DeviceRow[]>();
  const [isEditing, setEditing] = useState(false);
  const checkbox = (label: string, some: DeviceRow[]) => {
    if (selected === undefined) return null;
    const others = selected.filter(({ id }) => !some.some((row) => row.id === id));
    const isChecked = some.length > 0 && selected.length - others.length === some.length;
    const toggle = (): void => setSelected(isChecked ? others : [...others, ...some].slice(0, SELECTED_MAX));
    return <input type="checkbox" aria-label={label} checked={isChecked} onChange={toggle} />;
  };
  const actions = isOperator && (
    <>
      <button type="button" class="quiet" onClick={() => setSelected(selected ? undefined : [])}>
        {selected ? 'Stop selecting' : 'Edit several'}
      </button>
      {rows.some(({ isSimulated }) => isSimulated) && (
        <button type="button" class="quiet" onClick={() => setRemoving(true)}>
          Remove simulated devices
        </button>
      )}
      <a class="quiet" href={IMPORT_URL}>
        Import devices
      </a>
      <a class="primary" href={ADD_DEVICE_URL}>
        Add a device
      </a>
    </>
  );
  const empty =
    counts?.total === 0 ? (
      <Empty title="No devices yet.">
        <p>{isOperator ? 'Add one to get its login and the settings for its firmware.' : 'An operator can add one.'}</p>
      </Empty>
    ) : (
      <Empty title={isLoading ? 'Loading…' : 'No device matches.'} />
    );
  return (
    <Page title="Devices" hint={!connected && <a href={HEALTH_URL}>Batteries and silent devices</a>} actions={actions}>
      {isEditing && selected && (
        <LabelDialog site={site} rows={selected} onSaved={() => setSelected([])} onClose={() => setEditing(false)} />
      )}
      {isRemoving && (
        <FormDialog
          title="Remove all simulated devices?"
          submitLabel="Remove devices"
          isDanger
          onSubmit={() => gateway(DEVICES.removeSimulated, { body: {} })}
          onClose={() => setRemoving(false)}
        >
          <p>Their history is kept. Devices that are still running stay.</p>
        </FormDialog>
      )}
      <OtherSites />
      {isOperator && !connected && <WaitingPis />}
      <Card id="devices">
        <div class="card-head device-search">
          {input}
          <Segmented
            label="State"
            value={show}
            options={SHOWS.map(([value, label]) => [
              value,
              counts && !isNarrowed && value !== 'alarm' && value !== 'never'
                ? `${label} ${count(counts[value === 'all' ? 'total' : value])}`
                : label,
            ])}
            onChange={(value) => change({ show: value === 'all' ? undefined : value })}
          />
          {!connected && (
            <select
              aria-label="Battery"
              value={String(battery ?? '')}
              onChange={(event) => change({ battery: event.currentTarget.value })}
            >
              {[
                ...new Map([
                  ...BATTERIES,
                  ...(typeof battery === 'number' ? [[`${battery}`, `Below ${battery}%`] as const] : []),
                ]),
              ].map(([value, label]) => (
                <option key={value} value={value}>
                  {label}
                </option>
              ))}
            </select>
          )}
          {!isLoading && (isNarrowed || show !== 'all') && (
            <p class="hint" role="status">
              {count(matched)} found
            </p>
          )}
        </div>
        {selected && (
          <div class="selection">
            {checkbox('Select all on this page', rows)}
            <span role="status">{selected.length} selected</span>
            <button type="button" class="primary" disabled={selected.length === 0} onClick={() => setEditing(true)}>
              Edit selected
            </button>
          </div>
        )}
        {isOperator && !isLoading && matched > 0 && (selected || query.includes('=')) && (
          <BulkActions where={show === 'all' && battery === undefined ? whereOf(query) : undefined} shown={matched} />
        )}
        <Table
          label="Devices"
          rows={rows}
          rowKey={({ id }) => id}
          sort={{ key: sort, isDescending: order === 'desc' }}
          onSort={({ key, isDescending }) => change({ sort: key, order: isDescending ? 'desc' : undefined })}
          empty={empty}
          columns={[
            {
              label: 'Device',
              sortKey: 'name',
              cell: (row) => (
                <>
                  {checkbox(`Select ${row.name}`, [row])}
                  <a href={atSite(`/devices/${row.id}`, connected)}>{row.name}</a>{' '}
                  {row.name !== row.id && <span class="hint">{row.id}</span>}
                </>
              ),
            },
            { label: 'State', sortKey: 'state', cell: (row) => <StateBadge row={row} /> },
            { label: 'Location', sortKey: 'location', class: 'device-location', cell: ({ area }) => area },
            {
              label: 'Latest values',
              class: 'wide',
              cell: (row) => <Values {...row} max={VALUES_MAX} />,
            },
            { label: 'Trend', class: 'no-phone', cell: ({ spark }) => spark && <Spark values={spark.values} /> },
            {
              label: 'Last seen',
              sortKey: 'lastSeen',
              class: 'num',
              cell: ({ lastSeenMs, importedUntilMs: atMs = lastSeenMs }) => atMs && <Ago atMs={atMs} />,
            },
          ]}
        />
        <Pager offset={offset} limit={PAGE_ROWS} total={matched} onChange={turnTo} />
      </Card>
    </Page>
  );
}
