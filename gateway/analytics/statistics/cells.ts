import { ByteWriter } from '../../../core/bytes/index.ts';
import type { WindowCell, WindowCells } from '../../cluster/crdt/index.ts';
import { readBytes } from './read-bytes.ts';
import type { Summary } from './summaries.ts';
import { coarserOf, nthOf, placeOf, type Window, windowAt } from './windows.ts';

/*
 * A cell holds a window of a series: which one, and the summary. It lies in one of a few places, which a later window takes over. With a name for
 * each window every minute would leave a removal behind, and removals are kept until every gateway knows of them: with one away for weeks, the
 * state of all others would grow for as long.
 */

/** Makes summaries of one kind, and reads them. */
export interface SummaryKind<T> {
  new (): T;
  /** Undefined for what is none. */
  decode(bytes: unknown): T | undefined;
}

/** Undefined for a cell of no window. */
export function windowOfCell({ window: place, value }: Pick<WindowCell, 'window' | 'value'>): Window | undefined {
  const cell = split(value);
  return cell && windowAt(place, cell.nth);
}

export function summaryOfCell<T>(kind: SummaryKind<T>, { value }: Pick<WindowCell, 'value'>): T | undefined {
  return kind.decode(split(value)?.summary);
}

/** The own cell of the window becomes what it was with the summary added; the summary is used up. */
export function addToCell<T extends Summary<T>>(
  kind: SummaryKind<T>,
  cells: WindowCells,
  window: Window,
  summary: T,
): void {
  const place = placeOf(window);
  const value = cells.get(place);
  const standing = value === undefined ? undefined : windowOfCell({ window: place, value });
  const before = standing && value !== undefined ? summaryOfCell(kind, { value }) : undefined;
  if (standing !== undefined && before !== undefined) {
    if (standing.startMs === window.startMs) summary.merge(before);
    else keepAged(kind, cells, standing, before);
  }
  writer.reset();
  writer.varint(nthOf(window));
  writer.bytes(summary.encode());
  cells.set(place, Uint8Array.from(writer.written()));
}

/** What a gateway that was away for hours had not put into coarser windows yet. */
function keepAged<T extends Summary<T>>(kind: SummaryKind<T>, cells: WindowCells, window: Window, summary: T): void {
  const coarser = coarserOf(window, Number.POSITIVE_INFINITY);
  if (coarser !== undefined) addToCell(kind, cells, coarser, summary);
}

function split(value: unknown): { nth: number; summary: Uint8Array } | undefined {
  if (!(value instanceof Uint8Array)) return undefined;
  return readBytes(value, (reader) => ({ nth: reader.varint(), summary: reader.bytes(value.length - reader.at) }));
}

const writer = new ByteWriter();
