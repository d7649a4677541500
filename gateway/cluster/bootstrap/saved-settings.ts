import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { messageOf } from '../../../core/base/errors/index.ts';
import { stateFile } from '../../../core/base/files/index.ts';
import { type Coordinator, type Followed, follow } from '../coordination/index.ts';
import type { ConsensusOptions } from './types.ts';

const PREFIXES = ['lattice/gateways/', 'lattice/backups', 'lattice/site/'];

type Copies = Map<string, Awaited<ReturnType<Coordinator['range']>>>;

/**
 * Keeps a copy of the site's settings on disk, and answers serializable reads of their prefixes from it. A gateway can then restart
 * while etcd or ZooKeeper is unreachable, as a Raft member can from its log.
 */
export async function withSavedSettings(engine: Coordinator, options: ConsensusOptions): Promise<Coordinator> {
  const parse = (json: unknown): Copies => new Map(Object(json).copies);
  const file = stateFile(join(options.dataDir, 'kv-copy.json'), { parse }, options);
  const copies: Copies = (await file.load()) ?? new Map();
  const closed = new AbortController();
  let [saving, isUnsaved] = [Promise.resolve(), false];
  const save = async (): Promise<void> => {
    if (!isUnsaved) return;
    isUnsaved = false;
    await file.save(JSON.stringify({ version: 1, copies: [...copies] })).catch((error: unknown) => {
      isUnsaved = true;
      options.log.warn({ reason: messageOf(error) }, 'failed to save the settings');
    });
  };
  for (const prefix of PREFIXES.concat(options.savedPrefixes ?? [])) {
    const current = ({ records, revision }: Followed): void => {
      const keyValues = [...records.values()].sort((a, b) => (a.key < b.key ? -1 : 1));
      isUnsaved ||= !isDeepStrictEqual(keyValues, copies.get(prefix)?.keyValues);
      copies.set(prefix, { keyValues, revision, hasMore: false });
      saving = saving.then(save);
    };
    void follow({ ...options, group: engine }, { prefix }, closed.signal, { unloaded: 'wait', saved: 'wait', current });
  }
  return {
    ...engine,
    async range(range, read) {
      const isLocal = read?.consistency === 'serializable' && !read.revision && !read.limit && 'prefix' in range;
      return (isLocal && copies.get(range.prefix)) || engine.range(range, read);
    },
    async close() {
      closed.abort();
      await Promise.all([engine.close(), saving.then(save)]);
    },
  };
}
