import { ByteWriter } from '../../../core/base/bytes/index.ts';
import type { WindowCell, WindowCells } from '../../cluster/crdt/index.ts';
import { readBytes } from './read-bytes.ts';
import type { Summary } from './summaries.ts';
import { coarserOf, nthOf, placeOf, type Window, windowAt } from './windows.ts';

/*
 * Reads and writes cells: CRDT entries that hold one time window's number and summary. Windows reuse a ring of keys, since unique
 * keys would leave a tombstone every minute, and tombstones accumulate for as long as any gateway is offline.
 */

export interface SummaryKind<T> {
  new (): T;
  /** Undefined for invalid bytes. */
  decode(bytes: unknown): T | undefined;
}

/** The time window that a CRDT cell holds; undefined if the cell is invalid. */
export function windowOfCell({ window: place, value }: Pick<WindowCell, 'window' | 'value'>): Window | undefined {
  const cell = split(value);
  return cell && windowAt(place, cell.nth);
}

export function summaryOfCell<T>(kind: SummaryKind<T>, { value }: Pick<WindowCell, 'value'>): T | undefined {
  return kind.decode(split(value)?.summary);
}

/** Merges a summary into this replica's CRDT entry for the time window. Mutates `summary`. */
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

/** Merges a window whose slot is being reused into its coarser window. Needed if the gateway was offline too long to compact it. */
function keepAged<T extends Summary<T>>(kind: SummaryKind<T>, cells: WindowCells, window: Window, summary: T): void {
  const coarser = coarserOf(window, Number.POSITIVE_INFINITY);
  if (coarser !== undefined) addToCell(kind, cells, coarser, summary);
}

function split(value: unknown): { nth: number; summary: Uint8Array } | undefined {
  if (!(value instanceof Uint8Array)) return undefined;
  return readBytes(value, (reader) => ({ nth: reader.varint(), summary: reader.bytes(value.length - reader.at) }));
}

const writer = new ByteWriter();
