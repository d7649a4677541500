import { access, constants, stat } from 'node:fs/promises';
import { errnoOf, LatticeError } from '../../../core/errors/index.ts';
import { bytesOnMedium } from '../medium.ts';
import { keysIn } from './repository.ts';
import type { Target } from './target.ts';

/* A snapshot in one file is a POSIX tar archive of a folder with that snapshot. Its files are encrypted and verified as in any folder. */
const BLOCK = 512;
const MEMBER = /^\w+-[0-9a-f]{32}\.(data|snapshot|mirror)$/;

const padded = (bytes: number): number => Math.ceil(bytes / BLOCK) * BLOCK;
const octal = (value: number, digits: number): string => value.toString(8).padStart(digits, '0');
const checksumOf = (header: Buffer): number =>
  header.reduce((sum, byte, at) => sum + (at >= 148 && at < 156 ? 0x20 : byte), 0);

function headerOf(name: string, bytes: number): Buffer {
  const header = Buffer.alloc(BLOCK);
  header.write(name);
  // The mode, owner, group, size and modification time.
  header.write([octal(0o600, 7), octal(0, 7), octal(0, 7), octal(bytes, 11), octal(1, 11)].join('\0'), 100);
  header.write('0', 156);
  header.write('ustar\x0000', 257);
  header.write(`${octal(checksumOf(header), 6)}\0 `, 148);
  return header;
}

function parseHeader(header: Buffer): { name: string; bytes: number } | undefined {
  const textAt = (at: number, length: number): string => header.toString('latin1', at, at + length).split('\0')[0]!;
  if (textAt(257, 5) !== 'ustar' || Number.parseInt(textAt(148, 8), 8) !== checksumOf(header)) return undefined;
  const [name, bytes] = [textAt(0, 100).replace(/.*\//, ''), Number.parseInt(textAt(124, 12), 8)];
  return MEMBER.test(name) && bytes >= 0 ? { name, bytes } : undefined;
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
