import { useState } from 'preact/hooks';
import { BOARDS } from '../../../../../core/operations/boards.ts';
import type { BoardItem } from '../../../../../core/protocol/boards.ts';
import { gateway } from '../../api.ts';
import { FormDialog, Loaded, SelectField, TextField } from '../../components/index.ts';
import { useGateway } from '../../hooks.ts';
import { useSession } from '../../session.ts';
import { useSite } from '../../site.ts';

/** The board that was last pinned to, which the dialog offers first. */
let lastId: string | undefined;

export function describeItem(item: BoardItem): string {
  const place = item.site ? ` at ${item.site}` : '';
  if (item.kind === 'tile') return item.device + place;
  return `${item.kind === 'bars' ? 'daily bars' : 'chart'} of ${item.device} ${item.metric}${place}`;
}

/** Shown to operators only. */
export function PinButton(props: { item: BoardItem }) {
  const site = useSite();
  const item = { ...props.item, ...(site && { site }) };
  const [isOpen, setOpen] = useState(false);
  const [isPinned, setPinned] = useState(false);
  if (useSession()?.role !== 'operator') return null;
  return (
    <>
      <button type="button" class="quiet" onClick={() => setOpen(true)}>
        Pin<span class="visually-hidden"> {describeItem(item)}</span>
      </button>
      <span role="status">{isPinned && 'Pinned'}</span>
      {isOpen && <PinDialog item={item} onPinned={() => setPinned(true)} onClose={() => setOpen(false)} />}
    </>
  );
}

function PinDialog({ item, onPinned, onClose }: { item: BoardItem; onPinned: () => void; onClose: () => void }) {
  const list = useGateway(BOARDS.list, {});
  const [chosen, setChosen] = useState<string>();
  const [name, setName] = useState('');
  const boards = list.data?.boards ?? [];
  const id = chosen ?? (boards.find((board) => board.id === lastId) ?? boards[0])?.id ?? '';
  const options = [...boards.map((board) => [board.id, board.name] as const), ['', 'A new board'] as const];
  const pin = async (): Promise<void> => {
    if (id !== '') await gateway(BOARDS.pin, { params: { id }, body: { item } });
    lastId = id || (await gateway(BOARDS.add, { body: { name, item } })).id;
    onPinned();
  };
  return (
    <FormDialog
      title={`Pin ${describeItem(item)}`}
      submitLabel="Pin"
      isLoading={!list.data}
      onSubmit={pin}
      onClose={onClose}
    >
      <Loaded resource={list}>
        {() => (
          <>
            {boards.length > 0 && <SelectField label="Board" value={id} options={options} onChange={setChosen} />}
            {id === '' && <TextField label="Board name" value={name} onInput={setName} required maxLength={100} />}
          </>
        )}
      </Loaded>
    </FormDialog>
  );
}
