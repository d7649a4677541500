import type { SharedState, WindowCells } from '../../cluster/crdt/index.ts';
import { addToCell, type SummaryKind, summaryOfCell, windowOfCell } from './cells.ts';
import { ALL_READINGS, changeCells, countedCells, SERIES, seriesOf, windowCells } from './places.ts';
import { Devices, Numbers, type Summary } from './summaries.ts';
import { COARSE_KEPT_MS, COARSE_MS, coarserOf, isExpired } from './windows.ts';

/** Puts own cells that have aged into coarser ones, and takes away what is too old: the size follows what is gathered, not for how long. */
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
}

function compactWindows<T extends Summary<T>>(
  kind: SummaryKind<T>,
  { cells, replica, nowMs }: { cells: WindowCells; replica: string; nowMs: number },
): void {
  for (const cell of [...cells.cells()]) {
    const window = windowOfCell(cell);
    const isOwn = cell.replica === replica;
    // Others take their own away, if they are there.
    if (window === undefined || isExpired(window, isOwn ? nowMs : nowMs - COARSE_MS)) {
      cells.dropCell(cell);
      continue;
    }
    const coarser = isOwn ? coarserOf(window, nowMs) : undefined;
    if (coarser === undefined) continue;
    // Both go to the others in one delta: nobody sees the readings twice, or not at all.
    const summary = summaryOfCell(kind, cell);
    if (summary !== undefined) addToCell(kind, cells, coarser, summary);
    cells.dropCell(cell);
  }
}

/** Cells of gateways that have not written for as long as anything is kept. */
function dropSilent(cells: WindowCells, nowMs: number): void {
  for (const cell of [...cells.cells()]) if (cell.stampMs < nowMs - COARSE_KEPT_MS) cells.dropCell(cell);
}
