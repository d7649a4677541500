/*
 * Where a value lies: a collection (`device`), in it a document (`north/thermo-1`), in it a leaf. The first character of a leaf's name
 * says which type it is of, so that no two replicas can take one leaf for two types:
 *
 *   =  last-writer register    one value, that with the greatest (stamp, replica)
 *   ~  multi-value register    every value that no other has seen
 *   +  element of a set        there, unless everybody's adding of it was seen by its removal
 *   #  cell of a counter       written by one replica, which its name ends with
 *   %  cell of statistics      likewise
 *
 * What follows is the path within the document, for maps within maps: segments parted by U+001F.
 */

export const LEAF_KINDS = ['=', '~', '+', '#', '%'] as const;
export type LeafKind = (typeof LEAF_KINDS)[number];

export const SEPARATOR = '\u001f';

/** Bytes of UTF-8 of a collection's, a document's or a leaf's name. */
export const NAME_BYTES_MAX = 512;

export type Json = null | boolean | number | string | Json[] | { [name: string]: Json };
export type StateValue = Json | Uint8Array;

export interface Place {
  collection: string;
  key: string;
  /** With its kind in front. */
  leaf: string;
}

export function isLeafName(name: string): boolean {
  return name.length > 0 && (LEAF_KINDS as readonly string[]).includes(name[0] as string);
}

export function leafName(kind: LeafKind, path: readonly string[]): string {
  for (const segment of path)
    if (segment.includes(SEPARATOR)) throw new RangeError('A path segment contains the separator.');
  return kind + path.join(SEPARATOR);
}

export function pathOf(leaf: string): string[] {
  return leaf.slice(1).split(SEPARATOR);
}

/** Whether concurrent values stand side by side; of the other leaves there is one value at a time. */
export function keepsSiblings(leaf: string): boolean {
  return leaf.charCodeAt(0) !== LAST_WRITER;
}

const LAST_WRITER = '='.charCodeAt(0);
