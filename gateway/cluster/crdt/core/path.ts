/*
 * A value's location: a collection (`device`), a document in it (`north/thermo-1`), and a leaf in that. The first character of a
 * leaf's name gives its CRDT type, so replicas cannot disagree on the type:
 *
 *   =  last-writer register    the value with the greatest (timestamp, replica)
 *   ~  multi-value register    all concurrent values
 *   +  set element             present unless a removal has observed every add
 *   #  counter cell            written by one replica, whose id ends the name
 *   %  statistics cell         likewise
 *
 * The rest of the name is the path within the document, for nested maps, with segments separated by U+001F.
 */

const LEAF_KINDS = ['=', '~', '+', '#', '%'] as const;
export type LeafKind = (typeof LEAF_KINDS)[number];

export const SEPARATOR = '\u001f';

/** Maximum UTF-8 size of a collection, document or field name. */
export const NAME_BYTES_MAX = 512;

type Json = null | boolean | number | string | Json[] | { [name: string]: Json };
export type StateValue = Json | Uint8Array;

export interface Place {
  collection: string;
  key: string;
  /** The field's name within the document. Its first character gives the CRDT type. */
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

/** Whether the field's CRDT type keeps concurrent values, as all but last-writer-wins registers do. */
export function keepsSiblings(leaf: string): boolean {
  return leaf.charCodeAt(0) !== LAST_WRITER;
}

const LAST_WRITER = '='.charCodeAt(0);
