import { useState } from 'preact/hooks';
import { type Invitation, NODES, type NodeList } from '../../../../../core/operations/nodes.ts';
import { machineName } from '../../../model/overview.ts';
import { gateway } from '../../api.ts';
import { CodeBlock, FormDialog, Time } from '../../components/index.ts';
import { OperatorPassword } from '../backups/parts.tsx';
import { FOR_GOOD, Notice, Risks } from './parts.tsx';

type Props = { site: NodeList; replaced: NodeList['nodes'][number] | undefined; onClose: () => void };

export function AddNode({ site, replaced, onClose }: Props) {
  const [password, setPassword] = useState('');
  const [invitation, setInvitation] = useState<Invitation>();
  const [known] = useState(site.nodes.map(({ name }) => name));
  const dialog = { title: replaced ? `Replace ${machineName(replaced)}` : 'Add a node', onClose };
  const invite = async (): Promise<string> => {
    setInvitation(await gateway(NODES.invite, { body: { password, replace: replaced?.name } }));
    return 'stay open';
  };
  if (invitation === undefined)
    return (
      <FormDialog {...dialog} submitLabel="Show the command" onSubmit={invite}>
        <p>
          {replaced
            ? `The old machine is removed when the new one joins. ${FOR_GOOD}`
            : 'With two machines, readings and alarms continue when one fails. With three, everything does.'}
        </p>
        {site.isLoopback && (
          <p class="fault">
            Other machines cannot reach this one. First restart it with <code>lattice serve --listen 0.0.0.0</code>.
          </p>
        )}
        <OperatorPassword value={password} onInput={setPassword} />
      </FormDialog>
    );
  const joined = site.nodes.find(({ name }) => !known.includes(name));
  const progress = !joined?.online
    ? 'is starting. If this takes minutes, check its firewall.'
    : `has joined.${joined.history === 'copying' ? ' Keep every machine on while it copies earlier readings.' : ''}`;
  return (
    <Notice {...dialog}>
      {!joined && (
        <>
          <Risks risks={invitation.risks} />
          <p>
            Install Lattice on the new machine, and run this there. It works once, until{' '}
            <Time atMs={Date.parse(invitation.expiresAt)} />. Keep it secret: it gives full access to the site.
          </p>
          <CodeBlock text={invitation.command} label="command" />
        </>
      )}
      <p role="status">{joined ? `${machineName(joined)} ${progress}` : 'Waiting for the new machine…'}</p>
      {joined && site.hasFloatingAddress && (
        <p>
          For the floating address, install keepalived there and run <code>sudo lattice service install</code>.
        </p>
      )}
    </Notice>
  );
}
