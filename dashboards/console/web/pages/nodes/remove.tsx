import { useState } from 'preact/hooks';
import { NODES, type NodeList } from '../../../../../core/operations/nodes.ts';
import { machineName } from '../../../model/overview.ts';
import { gateway } from '../../api.ts';
import { CodeBlock, ErrorMessage, FormDialog } from '../../components/index.ts';
import { useResource } from '../../hooks.ts';
import { errorOf, OperatorPassword } from '../backups/parts.tsx';
import { FOR_GOOD, Notice, Risks } from './parts.tsx';

type Props = { site: NodeList; node: NodeList['nodes'][number]; onClose: () => void };

export function RemoveNode({ site, node, onClose }: Props) {
  const [password, setPassword] = useState('');
  const [isAll, setAll] = useState(false);
  const [started, setStarted] = useState<{ gateway: string; key: string }>();
  // Polling ignores errors, since the removal restarts the console and the gateway.
  const { data } = useResource(started?.key, () => gateway(NODES.removal, { gateway: started!.gateway }), 1_000);
  const removal = data?.removal?.names.includes(node.name) ? data.removal : undefined;
  const risks = removal?.state === 'unconfirmed' ? removal.risks : [];
  const others = site.nodes.filter(({ name, online }) => !online && name !== node.name);
  const dialog = { title: `Remove ${machineName(node)}`, onClose };
  const remove = async (): Promise<string> => {
    const names = [node, ...(isAll ? others : [])].map(({ name }) => name);
    const response = await gateway(NODES.remove, { body: { password, names, accepted: risks } });
    setStarted({ ...response, key: String(performance.now()) });
    return 'stay open';
  };
  if (removal?.state === 'removed')
    return (
      <Notice {...dialog}>
        <p role="status">
          Removed. <a href="/cluster/dead-letters">See whether readings were lost</a>.
        </p>
      </Notice>
    );
  if ((started && !data) || removal?.state === 'running')
    return (
      <Notice {...dialog}>
        <p role="status">Checking the other copies of your readings, then removing it. This can take minutes…</p>
      </Notice>
    );
  if (site.nodes.some(({ name, online }) => online && name === node.name))
    return (
      <Notice {...dialog}>
        <p>It is still running. So that nothing is lost, run this on it (with sudo, for the Debian package):</p>
        <CodeBlock text={`lattice drain ${node.name.replace('node', 'broker')} --wait`} label="command" />
        <p>
          When <code>lattice status</code> shows nothing queued, shut it down.{' '}
          {node.name === site.own
            ? 'It serves this page, so continue in another node’s console.'
            : 'Then continue here.'}
        </p>
      </Notice>
    );
  return (
    <FormDialog {...dialog} isDanger submitLabel={risks.length > 0 ? 'Remove anyway' : 'Remove'} onSubmit={remove}>
      <p>{FOR_GOOD}</p>
      {others.length > 0 && (
        <label>
          <input type="checkbox" checked={isAll} onChange={() => setAll(!isAll)} /> Also remove{' '}
          {others.map(machineName).join(', ')}
        </label>
      )}
      <OperatorPassword value={password} onInput={setPassword} />
      <Risks risks={risks} />
      {removal?.state === 'failed' && <ErrorMessage error={errorOf(removal.problem)} />}
    </FormDialog>
  );
}
