import type { SharedState, WindowCells } from '../../cluster/crdt/index.ts';
import { addToCell, type SummaryKind, summaryOfCell, windowOfCell } from './cells.ts';
import { ALL_READINGS, changeCells, countedCells, SERIES, seriesOf, startCells, windowCells } from './places.ts';
import { Devices, Numbers, type Summary } from './summaries.ts';
import { COARSE_KEPT_MS, COARSE_MS, coarserOf, isExpired } from './windows.ts';

/** Merges this replica's old one-minute windows into ten-minute ones and deletes expired ones, so that the CRDT state stays bounded. */
export function compactCells(shared: Pick<SharedState, 'doc' | 'state'>, nowMs: number): void {
  const { replica } = shared.state;
  for (const { key } of [...shared.state.docs(SERIES)]) {
    const metric = seriesOf(key)?.metric;
    if (metric === undefined) continue;
    const cells = windowCells(shared, key);
    if (metric === ALL_READINGS) compactWindows(Devices, { cells, replica, nowMs });
    else compactWindows(Numbers, { cells, replica, nowMs });
    dropSilent(changeCells(shared, key), nowMs);
  }
  dropSilent(countedCells(shared), nowMs);
  const counting = new Set([...countedCells(shared).cells()].map((cell) => cell.replica));
  const starts = startCells(shared);
  for (const cell of [...starts.cells()]) if (!counting.has(cell.replica)) starts.dropCell(cell);
}

function compactWindows<T extends Summary<T>>(
  kind: SummaryKind<T>,
  { cells, replica, nowMs }: { cells: WindowCells; replica: string; nowMs: number },
): void {
  for (const cell of [...cells.cells()]) {
    const window = windowOfCell(cell);
    const isOwn = cell.replica === replica;
    // Another replica's cell expires COARSE_MS later, which gives that replica time to delete it first.
    if (window === undefined || isExpired(window, isOwn ? nowMs : nowMs - COARSE_MS)) {
      cells.dropCell(cell);
      continue;
    }
    const coarser = isOwn ? coarserOf(window, nowMs) : undefined;
    if (coarser === undefined) continue;
    // Both changes replicate in one delta, so no peer counts the readings twice or misses them.
    const summary = summaryOfCell(kind, cell);
    if (summary !== undefined) addToCell(kind, cells, coarser, summary);
    cells.dropCell(cell);
  }
}

function dropSilent(cells: WindowCells, nowMs: number): void {
  for (const cell of [...cells.cells()]) if (cell.stampMs < nowMs - COARSE_KEPT_MS) cells.dropCell(cell);
}
