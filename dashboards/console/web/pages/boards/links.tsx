import { useState } from 'preact/hooks';
import { BOARDS } from '../../../../../core/operations/boards.ts';
import type { Board } from '../../../../../core/protocol/boards.ts';
import { WALL_PATH } from '../../../model/boards.ts';
import { gateway } from '../../api.ts';
import { shareUrl } from '../../base.ts';
import { CodeBlock, Dialog, ErrorMessage, Form, TextField, Time } from '../../components/index.ts';
import { useAction } from '../../hooks.ts';

export function LinksDialog({ board, onDone, onClose }: { board: Board; onDone: () => void; onClose: () => void }) {
  const [name, setName] = useState('');
  const [url, setUrl] = useState<string>();
  const action = useAction();
  const create = async (): Promise<void> => {
    const { secret } = await gateway(BOARDS.link, { params: board, body: { name } }).finally(onDone);
    setUrl(shareUrl(`${WALL_PATH}#${secret}`));
    setName('');
  };
  const revoke = (hash: string, form: HTMLFormElement | null): void =>
    action.run(async () => {
      await gateway(BOARDS.revoke, { params: { id: board.id, hash } }).finally(onDone);
      setUrl(undefined);
      form?.querySelector('input')?.focus();
    });
  return (
    <Dialog title={`Links to ${board.name}`} onClose={onClose}>
      <Form action={action} onSubmit={create}>
        <p>Anyone with a link sees this board, without a login, until you revoke the link or replace the site key.</p>
        {board.links.map(({ hash, name, by, createdAtMs }) => (
          <p key={hash} class="board-link">
            <span>
              <b>{name}</b> by {by}, <Time atMs={createdAtMs} />
            </span>
            <button type="button" class="quiet danger" onClick={(event) => revoke(hash, event.currentTarget.form)}>
              Revoke<span class="visually-hidden"> {name}</span>
            </button>
          </p>
        ))}
        <TextField
          label="Name of a new link"
          name="name"
          placeholder="Tablet in the hall"
          value={name}
          onInput={setName}
          required
        />
        <div role="status">
          {url && <CodeBlock text={url} label="the link" />}
          {url && <p class="hint">Shown only once. Any node's address that the tablet can reach works in it.</p>}
        </div>
        <ErrorMessage error={action.error} />
        <div class="actions">
          <button type="button" class="quiet" onClick={onClose}>
            Close
          </button>
          <button type="submit" class="primary" aria-disabled={action.isBusy}>
            Create link
          </button>
        </div>
      </Form>
    </Dialog>
  );
}
