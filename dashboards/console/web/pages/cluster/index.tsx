import type { FunctionComponent } from 'preact';
import type { Overview } from '../../../model/types.ts';
import { Empty, Page, Tabs } from '../../components/index.ts';
import { useOverview } from '../../live.ts';
import { useUrl } from '../../router.ts';
import { Backups } from '../backups/index.tsx';
import { Machines } from '../nodes/index.tsx';
import { MeshOverview, OVERVIEW_URL } from '../overview/index.tsx';
import { Topics } from '../topics/index.tsx';
import { AuditLog } from './audit-log.tsx';
import { Clocks } from './clocks.tsx';
import { DeadLetters } from './dead-letters.tsx';
import { Jobs } from './jobs.tsx';
import { Losses } from './losses.tsx';
import { Nodes } from './nodes.tsx';
import { Rollouts } from './rollouts.tsx';
import { Shards } from './shards.tsx';

const TABS: { path: string; label: string; parts: FunctionComponent<{ overview: Overview }>[] }[] = [
  { path: OVERVIEW_URL, label: 'Overview', parts: [MeshOverview] },
  { path: '/cluster/nodes', label: 'Nodes', parts: [Machines] },
  { path: '/cluster', label: 'Components', parts: [Nodes, Clocks, Shards] },
  { path: '/topics', label: 'Topics', parts: [Topics] },
  { path: '/cluster/jobs', label: 'Jobs', parts: [Jobs] },
  { path: '/cluster/rollouts', label: 'Rollouts', parts: [Rollouts] },
  { path: '/cluster/dead-letters', label: 'Dead letters', parts: [Losses, DeadLetters] },
  { path: '/cluster/backups', label: 'Backups', parts: [Backups] },
  { path: '/cluster/audit-log', label: 'Audit log', parts: [AuditLog] },
];

export function SystemPage() {
  const { pathname } = useUrl();
  const overview = useOverview();
  const tab = TABS.find(({ path }) => path === pathname.replace(/\/$/, '')) ?? TABS[2]!;
  return (
    <Page title="System">
      <Tabs label="System" tabs={TABS} isCurrent={(each) => each === tab} />
      {overview === undefined ? (
        <Empty title="Loading…" />
      ) : (
        tab.parts.map((Part, index) => <Part key={tab.path + index} overview={overview} />)
      )}
    </Page>
  );
}
