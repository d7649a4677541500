import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { z } from 'zod';
import { splitLines } from '../../core/base/bytes/index.ts';
import { LatticeError } from '../../core/base/errors/index.ts';
import { readMirrored } from '../../core/base/files/index.ts';
import { gatewayRequest } from '../../core/clients/gateway-client/index.ts';
import { hashSchema } from '../../core/device/artifacts/index.ts';
import { assertKeyNotReplaced, loadEndpoints } from '../../core/site/local-mesh/index.ts';
import { runningTrial, trialRefusal } from '../../core/site/trial/index.ts';
import type { Coordinator } from '../cluster/coordination/index.ts';
import type { SharedState } from '../cluster/crdt/index.ts';
import { adminAccount } from './accounts.ts';

/** The files of a data folder that belong to the site rather than to one machine. */
const SITE_FILES = [
  'secrets.json',
  'settings.yaml',
  'engines.json',
  'layout.json',
  'network.json',
  'operator.key',
  'node/ca.crt',
  'node/ca.key',
] as const;

/** KV keys that a backup omits: they describe the current members, terms and progress, and a restored cluster creates its own. */
export const CLUSTER_KEYS = /^lattice\/(disks\/|expired$|fences\/|gateways[/-]|rollups\/|fleet\/(shards|addresses\/))/;
const RETAINED_TIMEOUT_MS = 600_000;

/** The records of a site snapshot. Every `data` field is Base64. */
export const snapshotRecordSchema = z.discriminatedUnion('type', [
  z.object({ type: z.literal('file'), name: z.enum(SITE_FILES), data: z.string() }),
  /** A broker journal record. */
  z.object({ type: z.literal('retained'), data: z.string() }),
  /** A frame of a CRDT checkpoint. */
  z.object({ type: z.literal('state'), data: z.string() }),
  z.object({ type: z.literal('revision'), revision: z.int() }),
  z.object({
    type: z.literal('key'),
    key: z.string(),
    value: z.string(),
    createRevision: z.int(),
    modRevision: z.int(),
    version: z.int(),
  }),
  /** No `data`: no reachable gateway had this chunk of the artifact. */
  z.object({ type: z.literal('chunk'), artifact: z.string(), hash: hashSchema, data: z.string().optional() }),
]);
export type SnapshotRecord = z.infer<typeof snapshotRecordSchema>;

/**
 * Supplies a feature's records for a backup, which is streamed as an HTTP response. Do work that may fail before the promise resolves: once
 * the records are streaming, it is too late to respond with an error status.
 */
export type BackupSource = () => Promise<AsyncIterable<SnapshotRecord>>;

export interface SnapshotSources {
  meshDir: string;
  siteKey: string;
  coordinator: Coordinator;
  shared: SharedState;
  sources: readonly BackupSource[];
}

/** Streams all of a site's data except readings. It loads most of it up front, so that a failure can still set the HTTP status. */
export async function snapshotSite(site: SnapshotSources): Promise<AsyncIterable<SnapshotRecord>> {
  const { meshDir, coordinator, shared, sources } = site;
  // Its backup would pass for the real site's newest.
  if (runningTrial()) throw trialRefusal('make backups');
  // Exports the CRDT state first: its device shadows copy values from the KV store, and must not be newer than that.
  const state = await shared.exportCheckpoint('gateway-1');
  const { keyValues, revision } = await coordinator.range({ prefix: '' });
  const ofFeatures = await Promise.all(sources.map((open) => open()));
  const files = SITE_FILES.filter((name) => existsSync(join(meshDir, name))).map(
    (name): SnapshotRecord => ({ type: 'file', name, data: readMirrored(join(meshDir, name)).toString('base64') }),
  );
  assertKeyNotReplaced(meshDir, site.siteKey);
  const retained = await openRetained(site);
  return (async function* (): AsyncGenerator<SnapshotRecord> {
    yield* files;
    for await (const data of splitLines(retained)) yield { type: 'retained', data };
    for (const frame of state) yield { type: 'state', data: frame.toString('base64') };
    yield { type: 'revision', revision };
    for (const { leaseId, ...entry } of keyValues) {
      if (leaseId === '' && !CLUSTER_KEYS.test(entry.key)) yield { type: 'key', ...entry };
    }
    for (const records of ofFeatures) yield* records;
  })();
}

async function openRetained({ meshDir, siteKey }: SnapshotSources): Promise<AsyncIterable<Uint8Array>> {
  const request = { account: adminAccount(siteKey), timeoutMs: RETAINED_TIMEOUT_MS };
  for (const { http } of loadEndpoints(meshDir).brokers) {
    if (http === undefined) continue;
    const response = await gatewayRequest(`${http}/retained`, request).catch(() => undefined);
    if (response?.ok) return response.body as AsyncIterable<Uint8Array>;
  }
  throw new LatticeError('UNREACHABLE', 'A backup needs a node on which both a broker and a gateway are running.');
}
