import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { BOARDS } from '../../../../../core/operations/boards.ts';
import type { Board } from '../../../../../core/protocol/boards.ts';
import type { BoardView, PinView } from '../../../model/boards.ts';
import { api, gateway, queryString } from '../../api.ts';
import {
  Card,
  Empty,
  ErrorMessage,
  FormDialog,
  Loaded,
  Menu,
  Page,
  Tabs,
  TextField,
  UnitsField,
} from '../../components/index.ts';
import { useAction, useApi } from '../../hooks.ts';
import { navigate, useUrl } from '../../router.ts';
import { useIsOperator } from '../../session.ts';
import { describeItem } from '../explore/pin-button.tsx';
import { BoardGrid, REFRESH_MS } from './grid.tsx';
import { LinksDialog } from './links.tsx';

interface Boards {
  boards: Board[];
  view?: BoardView;
}

const HOW_TO_PIN = 'Operators pin tiles on the home page, and charts and daily bars on the page of a device.';

export function BoardsPage() {
  const id = useUrl().pathname.split('/')[2] ?? '';
  const resource = useApi<Boards>(`/api/boards${queryString({ id })}`, REFRESH_MS);
  const { boards = [], view } = resource.data ?? {};
  const board = boards.find((each) => each.id === id);
  const first = id === '' ? boards[0] : undefined;
  useLayoutEffect(() => first && navigate(`/boards/${first.id}`, { replace: true }), [first?.id]);
  const [dialog, setDialog] = useState<string>();
  const [name, setName] = useState('');
  const [units, setUnits] = useState<NonNullable<Board['units']> | null>(null);
  const [isArranging, setArranging] = useState(false);
  const [said, say] = useState('');
  const action = useAction();
  const close = (): void => setDialog(undefined);
  const params = { id };
  const rename = () => gateway(BOARDS.rename, { params, body: { name } }).finally(resource.reload);
  const saveUnits = () => gateway(BOARDS.units, { params, body: { units } }).finally(resource.reload);

  // The browser drops the focus when its element moves or is removed.
  const focused = useRef<Element | null>(null);
  useLayoutEffect(() => {
    if (focused.current === null || document.activeElement !== document.body) return;
    (focused.current.isConnected ? (focused.current as HTMLElement) : document.querySelector('h1'))?.focus();
  }, [JSON.stringify(view?.pins.map(({ item }) => item))]);

  const controls = ({ item }: PinView, at: number) => {
    const button = (label: string, position?: number) => {
      const isPossible = position === undefined || view?.pins[position] !== undefined;
      const change = async (): Promise<void> => {
        focused.current = document.activeElement;
        const op = position === undefined ? BOARDS.unpin : BOARDS.move;
        await gateway(op, { params, body: { item, ...(position !== undefined && { position }) } }).finally(
          resource.reload,
        );
        say(`${describeItem(item)} is ${position === undefined ? 'unpinned' : `now number ${position + 1}`}`);
      };
      return (
        <button
          type="button"
          class="quiet"
          aria-disabled={!isPossible}
          onClick={() => isPossible && action.run(change)}
        >
          {label}
          <span class="visually-hidden"> {describeItem(item)}</span>
        </button>
      );
    };
    return (
      <div class="actions">
        {button('Earlier', at - 1)}
        {button('Later', at + 1)}
        {button('Unpin')}
      </div>
    );
  };
  const open = (label: string): void => {
    setName(board?.name ?? '');
    setUnits(board?.units ?? null);
    setDialog(label);
  };
  const actions = useIsOperator() && board && (
    <>
      <button type="button" class="quiet" aria-pressed={isArranging} onClick={() => setArranging(!isArranging)}>
        Arrange
      </button>
      <Menu label="Actions">
        {['Links', 'Units', 'Rename', 'Delete'].map((label) => (
          <button key={label} type="button" class="quiet" onClick={() => open(label)}>
            {label}
          </button>
        ))}
      </Menu>
    </>
  );
  const loadDays = async () => (await api<Boards>(`/api/boards${queryString({ id, days: true })}`)).view;
  const remove = () => gateway(BOARDS.remove, { params }).then(() => navigate('/boards'));
  const empty = board ? 'Nothing is pinned to this board.' : id ? 'This board does not exist.' : 'No boards yet.';
  const hint = board?.links.length ? 'Shared by link: whatever is pinned here needs no login' : undefined;
  const tabs = boards.map((each) => ({ path: `/boards/${each.id}`, label: each.name }));
  return (
    <Page title={board?.name ?? 'Boards'} hint={hint} actions={actions}>
      {boards.some((each) => each !== board) && (
        <Tabs label="Boards" tabs={tabs} isCurrent={({ path }) => path === `/boards/${id}`} />
      )}
      <ErrorMessage error={action.error} />
      <Loaded resource={resource}>
        {() =>
          view?.pins.length ? (
            <BoardGrid key={id} view={view} loadDays={loadDays} controls={isArranging ? controls : undefined} />
          ) : (
            <Card>
              <Empty title={empty}>{HOW_TO_PIN}</Empty>
            </Card>
          )
        }
      </Loaded>
      <p class="visually-hidden" role="status">
        {said}
      </p>
      {board && dialog === 'Links' && <LinksDialog board={board} onDone={resource.reload} onClose={close} />}
      {dialog === 'Rename' && (
        <FormDialog title="Rename the board" submitLabel="Rename" onSubmit={rename} onClose={close}>
          <TextField label="Board name" value={name} onInput={setName} required maxLength={100} />
        </FormDialog>
      )}
      {dialog === 'Units' && (
        <FormDialog title={`Units of ${name}`} submitLabel="Save" onSubmit={saveUnits} onClose={close}>
          <UnitsField
            hint="Without a choice, links use the site's."
            unset="Each user's own"
            value={units}
            onChange={setUnits}
          />
        </FormDialog>
      )}
      {dialog === 'Delete' && (
        <FormDialog title={`Delete ${name}?`} submitLabel="Delete" isDanger onSubmit={remove} onClose={close}>
          <p>Its links stop working. No readings are deleted.</p>
        </FormDialog>
      )}
    </Page>
  );
}
