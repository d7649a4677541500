import { join } from 'node:path';
import { z } from 'zod';
import { loadConfig } from '../core/base/config/index.ts';
import { LatticeError, messageOf } from '../core/base/errors/index.ts';
import {
  checkJsonVersion,
  existsMirrored,
  makePrivateDirectory,
  readMirrored,
  writeMirrored,
} from '../core/base/files/index.ts';
import { preferredSchema } from './address-choice.ts';
import { floatingSchema } from './floating-setting.ts';
import { type NodeRecord, nodeSchema } from './roster.ts';

const stateSchema = z
  .object({
    /** Distinguishes a restored site from the original, which has the same keys. */
    siteId: z.string(),
    /** This node's number. */
    own: z.int(),
    nodes: z.array(nodeSchema),
    /** The hash of this node's join token. */
    joinedWith: z.string().optional(),
    /** The set of stores (see storeSetOf) for which this node's store has finished copying older readings from the others. */
    seededFor: z.string().optional(),
    /**
     * Removed brokers that have no readings left for this site to store, such as those that `lattice up` ran in this data folder before
     * this node took it over.
     */
    drainedBrokers: z.array(z.string()).optional(),
    floating: floatingSchema.optional(),
    preferred: preferredSchema.optional(),
  })
  .refine(({ own, nodes }) => nodes.some(({ number }) => number === own), 'this node is not among the nodes');
export type NodeState = z.infer<typeof stateSchema>;

/** In the order of writing: the CA's certificate marks the CA as complete. */
const CREDENTIAL_FILES = { caKey: 'ca.key', ca: 'ca.crt', cert: 'node.crt', key: 'node.key' };
/** The node's certificates and private keys, as PEM text. */
export type Credentials = Record<keyof typeof CREDENTIAL_FILES, string>;

export function nodeFile(dataDir: string, name: string): string {
  return join(dataDir, 'node', name);
}

/** Undefined if the file does not exist. Throws CONFIG_UNREADABLE, FORMAT_UNSUPPORTED. */
export async function readJson<T>(path: string, schema: z.ZodType<T>): Promise<T | undefined> {
  if (!existsMirrored(path)) return undefined;
  await checkJsonVersion(path);
  return loadConfig(path, schema, 'CONFIG_UNREADABLE');
}

export function writeJson(path: string, value: object): Promise<void> {
  return writeMirrored(path, `${JSON.stringify({ version: 1, ...value }, null, 2)}\n`);
}

export function readState(dataDir: string): Promise<NodeState | undefined> {
  return readJson(nodeFile(dataDir, 'node.json'), stateSchema);
}

export function saveState(dataDir: string, state: NodeState): Promise<void> {
  return writeJson(nodeFile(dataDir, 'node.json'), state);
}

export function ownRecord({ own, nodes }: NodeState): NodeRecord {
  return nodes.find(({ number }) => number === own) as NodeRecord;
}

export function credentialFile(dataDir: string, name: keyof Credentials): string {
  return nodeFile(dataDir, CREDENTIAL_FILES[name]);
}

export function readCredential(dataDir: string, name: keyof Credentials): string {
  try {
    return readMirrored(credentialFile(dataDir, name)).toString();
  } catch (cause) {
    if (cause instanceof LatticeError) throw cause;
    throw new LatticeError('CONFIG_UNREADABLE', `${messageOf(cause)}.`, { cause });
  }
}

export async function saveCredentials(dataDir: string, credentials: Credentials): Promise<void> {
  await makePrivateDirectory(nodeFile(dataDir, ''));
  for (const [name, file] of Object.entries(CREDENTIAL_FILES)) {
    const isPlain = file.endsWith('.crt');
    await writeMirrored(nodeFile(dataDir, file), credentials[name as keyof Credentials], { isPlain });
  }
}
