import { useEffect, useRef } from 'preact/hooks';
import type { BoardView } from '../../../model/boards.ts';
import { ApiError, api } from '../../api.ts';
import { Empty, Page, Time } from '../../components/index.ts';
import { useResource } from '../../hooks.ts';
import { noteContact, useNow } from '../../live.ts';
import { BoardGrid, REFRESH_MS } from './grid.tsx';

/** Covers a request that hangs, and a tablet that wakes up. */
const STALE_MS = 10_000;
const TEXT_PX_MIN = 13;
const LINES_MIN = 24;

/** Null once the link is refused, so that the last values are dropped. */
async function load(): Promise<BoardView | null> {
  try {
    const view = await api<BoardView>('/api/wall');
    noteContact(view.atMs);
    return view;
  } catch (error) {
    if (error instanceof ApiError && error.code === 'AUTH_FAILED') return null;
    throw error;
  }
}

/** Sets the largest text size at which the board fits the screen. If none does, the page scrolls. */
function fitToScreen(): void {
  const root = document.documentElement;
  const maxPx = Math.max(TEXT_PX_MIN, Math.min(innerWidth, innerHeight) / LINES_MIN);
  for (let sizePx = maxPx; sizePx >= TEXT_PX_MIN; sizePx *= 0.95) {
    root.style.fontSize = `${sizePx}px`;
    if (root.scrollHeight <= root.clientHeight) return;
  }
}

/** The whole page of a board's link. */
export function Wall() {
  const { data: view, error } = useResource('wall', load, REFRESH_MS);
  const version = useRef<string>(undefined);
  version.current ??= view?.version;
  useEffect(() => addEventListener('hashchange', () => location.reload()), []);
  // Nobody reloads a wall tablet after an upgrade.
  useEffect(() => void (view && view.version !== version.current && location.reload()), [view?.version]);
  useEffect(() => {
    const observer = new ResizeObserver(() => requestAnimationFrame(fitToScreen));
    observer.observe(document.body);
    return () => observer.disconnect();
    // Shrinking content does not resize the page, so the text size is also refitted each minute.
  }, [view?.pins.length, Math.floor((view?.atMs ?? 0) / 60_000)]);
  return (
    <main class="wall">
      {view ? (
        <Page title={view.name} actions={<Connection atMs={view.atMs} hasFailed={error !== undefined} />}>
          {view.pins.length === 0 && <Empty title="Nothing is pinned to this board." />}
          <BoardGrid view={view} loadDays={() => api('/api/wall?days=true')} isReadOnly />
        </Page>
      ) : (
        <Page title={view === null ? 'This link does not work' : 'Connecting…'}>
          {view === null && <p>It has been revoked, or was not copied whole. Ask an operator for a new one.</p>}
        </Page>
      )}
    </main>
  );
}

function Connection({ atMs, hasFailed }: { atMs: number; hasFailed: boolean }) {
  const isLost = useNow() - atMs > STALE_MS || hasFailed;
  useEffect(() => void (isLost && noteContact(undefined)), [isLost, atMs]);
  return (
    <div role="status">
      {isLost && (
        <p class="fault">
          Not connected. These values are from <Time atMs={atMs} />.
        </p>
      )}
    </div>
  );
}
