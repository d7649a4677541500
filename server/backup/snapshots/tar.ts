import { access, constants, stat } from 'node:fs/promises';
import { basename } from 'node:path';
import { Header } from 'tar/core';
import { errnoOf, LatticeError } from '../../../core/base/errors/index.ts';
import { bytesOnMedium } from '../medium.ts';
import { keysIn } from './repository.ts';
import type { Target } from './target.ts';

/*
 * A snapshot in one file is a POSIX tar archive of a folder with that snapshot. Its files are encrypted and verified as in any folder.
 * A restore reads members in any order, and past bad sectors, so it indexes their headers instead of streaming the archive.
 */
const BLOCK = 512;
const MEMBER = /^\w+-[0-9a-f]{32}\.(data|snapshot|mirror)$/;

const padded = (bytes: number): number => Math.ceil(bytes / BLOCK) * BLOCK;

function headerOf(path: string, size: number): Buffer {
  const block = Buffer.alloc(BLOCK);
  new Header({ path, size, type: 'File', mode: 0o600, uid: 0, gid: 0, mtime: new Date(1_000) }).encode(block);
  return block;
}

function parseHeader(block: Buffer): { name: string; bytes: number } | undefined {
  try {
    const { cksumValid, path = '', size } = new Header(block);
    const name = basename(path);
    return cksumValid && MEMBER.test(name) && size !== undefined ? { name, bytes: size } : undefined;
  } catch {
    return undefined;
  }
}

/** Streams one snapshot to `send`; `close` ends the archive. Other files, such as the lock, stay in memory. */
export function tarWriter(title: string, send: (bytes: Buffer) => Promise<void>): Target {
  const [sizes, others] = [new Map<string, number>(), new Map<string, Buffer>()];
  return {
    title,
    list: async () => new Map(sizes),
    read: async (name) => others.get(name),
    async write(name, bytes) {
      sizes.set(name, bytes.length);
      if (!MEMBER.test(name)) others.set(name, bytes);
      else await send(Buffer.concat([headerOf(name, bytes.length), bytes], BLOCK + padded(bytes.length)));
    },
    remove: async (name) => void (others.delete(name) && sizes.delete(name)),
    close: () => send(Buffer.alloc(2 * BLOCK)),
  };
}

/** Opens an archive for reading. Undefined if `path` is something else. Rejects with BACKUP_DAMAGED if its end is missing. */
export async function tarReader(path: string): Promise<Target | undefined> {
  const found = await access(path, constants.R_OK).then(
    () => stat(path),
    () => undefined,
  );
  if (!found?.isFile()) return undefined;
  const members = await membersOf(path, found.size);
  if (members.size === 0) return undefined;
  if (keysIn(members.keys()).size === 0)
    throw new LatticeError('BACKUP_DAMAGED', `${path} is truncated, or damaged at its end. Nothing was changed.`);
  const refuse = (): Promise<never> => Promise.reject(new LatticeError('USAGE', `${path} cannot be changed.`));
  return {
    title: path,
    list: async () => new Map([...members].map(([name, { bytes }]) => [name, bytes])),
    async read(name) {
      const member = members.get(name);
      return member && readAt(path, member.at, member.bytes);
    },
    write: refuse,
    remove: refuse,
    close: async () => {},
  };
}

/** After a damaged header other than the first, it looks for the next one block by block, so that only one member is lost. */
async function membersOf(file: string, size: number): Promise<Map<string, { at: number; bytes: number }>> {
  const members = new Map<string, { at: number; bytes: number }>();
  for (let at = BLOCK; at <= size && (at === BLOCK || members.size > 0); at += BLOCK) {
    const header = parseHeader(await readAt(file, at - BLOCK, BLOCK));
    if (header === undefined) continue;
    members.set(header.name, { at, bytes: Math.min(header.bytes, size - at) });
    at += padded(header.bytes);
  }
  return members;
}

/** Unreadable sectors give zeros, which fail the checks. */
async function readAt(file: string, at: number, length: number): Promise<Buffer> {
  const bytes = await bytesOnMedium(file, at, at + length).catch((error: unknown) => {
    if (errnoOf(error) !== 'EIO') throw error;
  });
  return bytes?.length === length ? bytes : Buffer.alloc(length);
}
