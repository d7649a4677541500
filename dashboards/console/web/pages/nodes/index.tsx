import { useState } from 'preact/hooks';
import { NODES, type NodeList } from '../../../../../core/operations/nodes.ts';
import { machineName } from '../../../model/overview.ts';
import type { Overview } from '../../../model/types.ts';
import { Badge, Card, Empty, Loaded, Table } from '../../components/index.ts';
import { useGateway } from '../../hooks.ts';
import { useIsOperator } from '../../session.ts';
import { AddNode } from './add.tsx';
import { RemoveNode } from './remove.tsx';

type Node = NodeList['nodes'][number];
type Task = { kind: 'add'; node?: Node } | { kind: 'remove'; node: Node };

export function Machines({ overview }: { overview: Overview }) {
  const isOperator = useIsOperator();
  const list = useGateway(NODES.list, overview.nodes && {}, 2_000);
  const [task, setTask] = useState<Task>();
  const close = (): void => setTask(undefined);
  if (!overview.nodes)
    return (
      <Card>
        <Empty title="Machines cannot be added here">
          <p>
            That needs a site started with <code>lattice serve</code>.
          </p>
        </Empty>
      </Card>
    );
  const button = (label: string, next: Task) => (
    <button type="button" class="quiet" onClick={() => setTask(next)}>
      {label}
    </button>
  );
  const state = ({ name, online, history }: Node) => (
    <>
      <Badge tone={online ? 'ok' : 'bad'}>{online ? 'Up' : 'Down'}</Badge>{' '}
      {history === 'copying' && 'Copying earlier readings'}
      <p class="hint">{overview.problems.find(({ node }) => node === name)?.remedy}</p>
    </>
  );
  const actions = (node: Node) => (
    <>
      {!node.online && button('Replace', { kind: 'add', node })} {button('Remove', { kind: 'remove', node })}
    </>
  );
  return (
    <Card
      title="Nodes"
      hint="The machines that run this site"
      actions={isOperator && button('Add a node', { kind: 'add' })}
    >
      <Loaded resource={list}>
        {(site) => (
          <>
            <Table
              label="Nodes"
              rows={site.nodes}
              rowKey={({ name }) => name}
              columns={[
                { label: 'Name', cell: (node) => <b>{machineName(node)}</b> },
                { label: 'Address', cell: ({ address }) => address.replace(/:\d+$/, '') },
                { label: 'State', class: 'wide', cell: state },
                isOperator && site.nodes.length > 1 && { label: 'Actions', class: 'row-actions', cell: actions },
              ]}
            />
            {task?.kind === 'add' && <AddNode site={site} replaced={task.node} onClose={close} />}
            {task?.kind === 'remove' && <RemoveNode site={site} node={task.node} onClose={close} />}
          </>
        )}
      </Loaded>
    </Card>
  );
}
