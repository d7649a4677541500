import { GATEWAY } from '../../../../../core/operations/gateway.ts';
import type { JobsView } from '../../../../../core/protocol/index.ts';
import { Card, Empty, Loaded, Table, Time } from '../../components/index.ts';
import { count } from '../../format.ts';
import { useGateway } from '../../hooks.ts';

const REFRESH_MS = 3_000;
const TITLES: Record<string, string> = {
  consumption: "Adding up meters' consumption",
  'ledger-verify': 'Checking the audit log',
  repair: 'Comparing copies of the readings',
  retention: 'Removing old readings',
  rollups: 'Summarizing readings',
  'store-usage': 'Measuring disk use',
};

export function Jobs() {
  const view = useGateway(GATEWAY.jobs, {}, REFRESH_MS);
  return (
    <Card title="Background jobs">
      <Loaded resource={view}>
        {({ jobs }) => (
          <Table
            label="Background jobs"
            rows={jobs}
            rowKey={({ name }) => name}
            empty={<Empty title="All jobs are turned off." />}
            columns={[
              { label: 'Job', cell: ({ name }) => <b>{TITLES[name] ?? name}</b> },
              { label: 'State', cell: stateOf, class: 'wide' },
              { label: 'Last run', cell: ({ last }) => last && <Time atMs={last.startedAtMs} /> },
            ]}
          />
        )}
      </Loaded>
    </Card>
  );
}

function stateOf({ running, last }: JobsView['jobs'][number]): string {
  const progress = running?.progress;
  if (progress) return `Running: ${count(progress.done)} of ${count(progress.total)} ${progress.what}`;
  if (running) return 'Running';
  if (last === undefined) return 'Has not run yet';
  return (last.outcome === 'failed' ? 'Failed' : 'Done') + (last.detail ? `: ${last.detail}` : '');
}
