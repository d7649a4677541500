import { deadNodes, machineName } from '../../../model/overview.ts';
import type { GatewayRow, Overview, PartState } from '../../../model/types.ts';
import { Badge, Card, Table } from '../../components/index.ts';
import { count, duration, rate } from '../../format.ts';
import { isCutOff } from '../overview/map-text.ts';

type Consensus = NonNullable<GatewayRow['status']>['agreement'];

interface NodeRow {
  id: string;
  role: string;
  address: string;
  state: PartState;
  uptimeS?: number | undefined;
  activity: string;
  warnings: string[];
}

export function Nodes({ overview }: { overview: Overview }) {
  const consensus = consensusOf(overview.gateways);
  const leader = consensus?.leader === undefined ? 'No leader' : `Leader ${consensus.leader}`;
  return (
    <Card
      title="Components"
      id="nodes"
      hint={
        consensus &&
        (consensus.driver === 'raft' ? `${leader}, term ${consensus.term}` : `${leader}, on ${consensus.driver}`)
      }
    >
      <Table
        label="Components"
        rows={byMachine(rowsOf(overview, consensus), overview)}
        rowKey={({ role, id }) => `${role.split(',')[0]} ${id}`}
        columns={[
          { label: 'Name', cell: ({ id }) => <b>{id}</b> },
          { label: 'State', cell: (row) => <State {...row} /> },
          { label: 'Role', cell: ({ role }) => role },
          { label: 'Address', cell: ({ address }) => address },
          {
            label: 'Activity',
            class: 'wide',
            cell: ({ state, activity, warnings }) =>
              state === 'up' && (
                <>
                  {activity}
                  {warnings.length > 0 && <p class="hint warning">{warnings.join(' · ')}</p>}
                </>
              ),
          },
          {
            label: 'Uptime',
            class: 'num',
            cell: ({ state, uptimeS }) => state === 'up' && uptimeS !== undefined && duration(uptimeS * 1_000),
          },
        ]}
      />
    </Card>
  );
}

/** Replaces the broker and gateway of a dead machine with one row. */
function byMachine(rows: NodeRow[], overview: Overview): NodeRow[] {
  return deadNodes(overview).reduce((all, node) => {
    const own = all.filter(({ id, role }) => role !== 'Store' && node.parts.includes(id));
    return [{ ...own[0]!, id: machineName(node), role: 'Node' }, ...all.filter((row) => !own.includes(row))];
  }, rows);
}

function State({ state, warnings }: NodeRow) {
  if (state === 'unknown') return <Badge>Unknown</Badge>;
  if (state === 'down') return <Badge tone="bad">Down</Badge>;
  return warnings.length > 0 ? <Badge tone="warn">Degraded</Badge> : <Badge tone="ok">Up</Badge>;
}

/** The Raft status as the leader reports it, or else as the gateway with the newest term does. */
function consensusOf(gateways: readonly GatewayRow[]): Consensus | undefined {
  const rank = ({ role, leader }: Consensus): number => (role === 'leader' ? 2 : 0) + (leader === undefined ? 0 : 1);
  const views = gateways.flatMap(({ state, status }) => (state === 'up' && status ? [status.agreement] : []));
  return views.toSorted((a, b) => rank(b) - rank(a) || b.term - a.term)[0];
}

function rowsOf(overview: Overview, consensus: Consensus | undefined): NodeRow[] {
  const { brokers, gateways, store } = overview;
  const texts = (...items: (string | false | null | undefined)[]): string[] =>
    items.filter((item) => typeof item === 'string');
  const roleOf = ({ id, state, status }: GatewayRow): string | undefined => {
    if (id === consensus?.leader) return 'leader';
    const role = state === 'up' ? status?.agreement.role : undefined;
    return role === 'follower' || role === 'learner' || role === 'candidate' ? role : undefined;
  };
  return [
    ...brokers.map(({ id, address, state, health, links }) => ({
      id,
      address,
      state,
      role: 'Broker',
      uptimeS: health?.uptimeS,
      activity: health
        ? `${count(health.connections)} clients · ${rate(health.publishedPerS)} messages/s · ${count(health.queued)} queued`
        : '',
      warnings: texts(
        health?.isDraining && 'Draining',
        health?.journalFault && `Cannot write its journal (${health.journalFault})`,
        ...(health?.problems ?? []),
        ...links.map((link) => link.state !== 'up' && `Link to ${link.peer} is ${link.state}`),
      ),
    })),
    ...gateways.map((row) => {
      const { id, address, state, status } = row;
      return {
        id,
        address,
        state,
        role: texts('Gateway', roleOf(row)).join(', '),
        uptimeS: status?.uptimeS,
        activity: status ? `${rate(status.storedPerS)} stored/s · ${count(status.bufferReadings)} buffered` : '',
        warnings: texts(
          ...(status?.problems ?? []),
          isCutOff(overview, id) && 'Cut off from the other gateways',
          status?.brokerUp === false && 'No broker connection',
          status?.storeUp === false && 'Cannot write to the store',
          status?.agreement.role === 'failed' && 'Not participating in consensus',
        ),
      };
    }),
    {
      id: 'store',
      address: store.address,
      state: store.state,
      role: 'Store',
      warnings: [],
      activity: store.roundTripMs === null ? '' : `responds in ${duration(store.roundTripMs)}`,
    },
  ];
}
