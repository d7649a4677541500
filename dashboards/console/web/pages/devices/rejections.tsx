import { DEVICES } from '../../../../../core/operations/devices.ts';
import type { Rejection } from '../../../../../core/protocol/mqtt/trace.ts';
import type { DeviceParams } from '../../api.ts';
import { Ago, Card, Empty, Loaded, Table } from '../../components/index.ts';
import { count } from '../../format.ts';
import { useGateway } from '../../hooks.ts';

const STAGES: Record<Rejection['stage'], string> = {
  login: 'Login',
  publish: 'Publish',
  decoder: 'Decoding',
  buffer: 'Buffering',
  store: 'Storing',
};

export function Rejections({ params, refreshMs }: { params: DeviceParams; refreshMs: number }) {
  const resource = useGateway(DEVICES.rejections, { params }, refreshMs);
  return (
    <Card title="Rejected logins and messages" id="rejections">
      <Loaded resource={resource}>
        {({ rejections, unattributed, unreachable }) => (
          <>
            <RejectionTable label="Rejections" rows={rejections} />
            {unattributed.length > 0 && (
              <>
                <Empty title="These connections failed before they named an account, and may be this device's:" />
                <RejectionTable label="Failed connections" rows={unattributed} />
              </>
            )}
            {unreachable.length > 0 && (
              <Empty title={`No response from ${unreachable.join(', ')}; the list may be incomplete.`} />
            )}
          </>
        )}
      </Loaded>
    </Card>
  );
}

function RejectionTable({ label, rows }: { label: string; rows: Rejection[] }) {
  return (
    <Table
      label={label}
      rows={rows}
      rowKey={(row) => rows.indexOf(row)}
      pageSize={10}
      empty={<Empty title="Nothing was rejected recently." />}
      columns={[
        { label: 'Step', cell: ({ stage, node }) => `${STAGES[stage]} at ${node}` },
        {
          label: 'Reason',
          class: 'wide',
          cell: ({ reason, code, topic, address }) => (
            <>
              {reason} <code class="hint">{[code, topic, address].filter(Boolean).join(' · ')}</code>
            </>
          ),
        },
        { label: 'Times', class: 'num', cell: (row) => count(row.count) },
        { label: 'Last', class: 'num', cell: ({ atMs }) => <Ago atMs={atMs} /> },
      ]}
    />
  );
}
