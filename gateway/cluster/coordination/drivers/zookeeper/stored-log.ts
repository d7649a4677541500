import { createHash } from 'node:crypto';
import { promisify } from 'node:util';
import { gunzip, gzip } from 'node:zlib';
import { z } from 'zod';
import { tryParseJson } from '../../../../../core/base/bytes/index.ts';
import { ignoring, NODE_EXISTS } from './wire.ts';
import type { Znodes } from './znodes.ts';

/*
 * The log as children of the site's root, each named after its position:
 *
 *   entry-N         a batch of requests, one JSON line each. ZooKeeper assigns N; the position is N + 1.
 *   part-P-ID-I     piece I of the gzipped state after position P.
 *   snapshot-P      {"version":1,"id":ID,"parts":count}; created last, which commits the snapshot.
 *
 * Every log begins with a snapshot at position 0. One listing gives a consistent view of all three kinds.
 */
const NAME = /^(entry|part|snapshot)-(\d+)/;
const manifestSchema = z.object({ version: z.literal(1), id: z.string(), parts: z.int().min(1) });

/** ZooKeeper's default jute.maxbuffer is 1,048,575 bytes, for a whole request. */
export const ENTRY_BYTES_MAX = 1_000_000;
const PART_BYTES = 256 * 1024;
const DELETES_MAX = 3_000;

export interface Child {
  name: string;
  kind: string;
  position: number;
}

/** The log's znodes among the names, in log order. */
export function childrenOf(names: readonly string[]): Child[] {
  const children = names.flatMap((name): Child[] => {
    const [, kind, number] = NAME.exec(name) ?? [];
    return kind === undefined ? [] : [{ name, kind, position: Number(number) + Number(kind === 'entry') }];
  });
  return children.sort((a, b) => a.position - b.position);
}

/** Returns the new entry's position. */
export async function appendEntry(znodes: Znodes, requests: readonly Uint8Array[]): Promise<number> {
  const lines = Buffer.concat(requests.flatMap((request) => [request, Buffer.from('\n')]));
  const name = await znodes.create('entry-', lines, 'sequential');
  return childrenOf([name])[0]?.position ?? Number.NaN;
}

export function* requestsIn(entry: Buffer): Generator<Buffer> {
  for (let from = 0, end = entry.indexOf('\n'); end >= 0; from = end + 1, end = entry.indexOf('\n', from))
    yield entry.subarray(from, end);
}

/** Several gateways may write at once; the first manifest wins. */
export async function writeSnapshot(znodes: Znodes, position: number, state: Uint8Array): Promise<void> {
  const bytes = await promisify(gzip)(state);
  const id = createHash('sha256').update(bytes).digest('hex').slice(0, 16);
  const parts = Math.ceil(bytes.length / PART_BYTES);
  for (let part = 0; part < parts; part++) {
    const piece = bytes.subarray(part * PART_BYTES, (part + 1) * PART_BYTES);
    await znodes.create(`part-${position}-${id}-${part}`, piece).catch(ignoring(NODE_EXISTS));
  }
  const manifest = Buffer.from(JSON.stringify({ version: 1, id, parts }));
  await znodes.create(`snapshot-${position}`, manifest).catch(ignoring(NODE_EXISTS));
}

/** Undefined if a znode is missing, as it is when a newer snapshot has replaced this one. */
export async function readStoredSnapshot(znodes: Znodes, { name, position }: Child): Promise<Buffer | undefined> {
  const bytes = await znodes.read(name);
  if (bytes === undefined) return undefined;
  const manifest = tryParseJson(bytes, manifestSchema);
  if (manifest === undefined) throw new Error(`${znodes.root}/${name} is damaged, or needs a newer Lattice`);
  const pieces: Buffer[] = [];
  for (let part = 0; part < manifest.parts; part++) {
    const piece = await znodes.read(`part-${position}-${manifest.id}-${part}`);
    if (piece === undefined) return undefined;
    pieces.push(piece);
  }
  return promisify(gunzip)(Buffer.concat(pieces));
}

/** Deletes what the snapshot at this position replaces, oldest first, so that the remaining entries never have a gap. */
export async function trimLog(znodes: Znodes, position: number): Promise<void> {
  const replaced = childrenOf((await znodes.list()).names).filter((child) =>
    child.kind === 'entry' ? child.position <= position : child.position < position,
  );
  if (replaced.length > 0) await znodes.remove(replaced.slice(0, DELETES_MAX).map(({ name }) => name));
}
