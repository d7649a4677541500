import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { z } from 'zod';
import { errnoOf, unsupportedFormat } from '../../base/errors/index.ts';
import {
  isRefusedData,
  jsonFields,
  readMirrored,
  unknownVersion,
  versioned,
  writeMirrored,
} from '../../base/files/index.ts';

/*
 * The cache is a stack of mirrored files, so that a change does not rewrite every account. accounts.json is the base, and each smaller
 * layer holds the changes since the one below it was written. A full layer is merged into the next larger one.
 *
 * Each write gives its file a new `id`, and a layer names the id that it lies `on`. So one atomic write also discards all layers above it.
 * A base without an id has no layers: it is small, or its layers are yet to be written. With an id, a missing or unreadable layer is damage.
 *
 * Versions 1 and 2 have the same fields. Version 2 marks a folder whose account records may be of version 3, so that a program that would
 * skip those records, and with them revocations, refuses to start.
 */
export const CACHE_VERSION = 2;
const VERSIONS = [1, CACHE_VERSION];
export const ACCOUNTS_FILE = versioned('accounts.json', VERSIONS);
/** The files from the base upwards, with the most messages that each holds. */
export const LAYERS = [Number.POSITIVE_INFINITY, 8_192, 512, 32].map((messagesMax, level) => ({
  name: level === 0 ? ACCOUNTS_FILE : versioned(`accounts-${level}.json`, VERSIONS),
  messagesMax,
}));

const fileSchema = z.object({
  version: z.literal(VERSIONS),
  id: z.string().optional(),
  on: z.string().optional(),
  checksum: z.int().optional(),
  /** Payloads in base64, by topic. */
  messages: z.record(z.string(), z.string()),
});
type CacheFile = z.infer<typeof fileSchema>;

/** A file in force. The base lists no topics. */
export interface Layer {
  level: number;
  id: string;
  topics: readonly string[];
}

/** Payloads by topic, and the files that they were read from. */
export type CachedMessages = Map<string, Buffer> & { layers?: Layer[]; version?: number };

/** Reads a process's cached account records and lock-outs, by topic. Throws only for a newer format or a wrong key. */
export function readAccountCache(dataDir: string): CachedMessages | 'missing' | 'pending' | 'damaged' {
  // Top down, so that a concurrent merge cannot hide a change.
  const files = LAYERS.toReversed().map(({ name }) => readFile(join(dataDir, name)));
  const [base = 'missing', ...upper] = files.reverse();
  if (base === 'missing' && upper.some((file) => file !== 'missing')) return 'damaged';
  if (typeof base === 'string') return base;
  const [messages, layers] = [new Map<string, Buffer>(), [] as Layer[]];
  for (const [level, file] of (base.id === undefined ? [base] : files).entries()) {
    if (typeof file === 'string') return 'damaged';
    if (level > 0 && file.on !== layers.at(-1)?.id) continue;
    for (const [topic, text] of Object.entries(file.messages)) messages.set(topic, Buffer.from(text, 'base64'));
    if (file.id !== undefined) layers.push({ level, id: file.id, topics: level > 0 ? Object.keys(file.messages) : [] });
  }
  return Object.assign(messages, { layers, version: base.version });
}

function readFile(path: string): CacheFile | 'missing' | 'pending' | 'damaged' {
  try {
    const fields = jsonFields(readMirrored(path));
    const unknown = unknownVersion(fields['version'] ?? 1, VERSIONS);
    if (unknown !== undefined) throw unsupportedFormat(path, unknown);
    if (fields['isPending'] === true) return 'pending';
    const file = fileSchema.parse(fields);
    return (file.id ?? file.checksum) === undefined || file.checksum === checksumOf(file) ? file : 'damaged';
  } catch (error) {
    if (isRefusedData(error)) throw error;
    return errnoOf(error) === 'ENOENT' ? 'missing' : 'damaged';
  }
}

/** Writes one file and resolves with its id. A file that `isAlone` gets none. */
export async function writeLayer(
  path: string,
  payloads: Iterable<[string, Buffer]>,
  { on, isAlone }: { on?: string | undefined; isAlone?: boolean },
): Promise<string | undefined> {
  const messages = Object.fromEntries(Array.from(payloads, ([topic, bytes]) => [topic, bytes.toString('base64')]));
  const file: CacheFile = { version: CACHE_VERSION, id: isAlone ? undefined : randomUUID(), on, messages };
  await writeMirrored(path, JSON.stringify(isAlone ? file : { checksum: checksumOf(file), ...file }));
  return file.id;
}

function checksumOf({ id, on, messages }: CacheFile): number {
  return crc32(JSON.stringify([id, on, messages]));
}
