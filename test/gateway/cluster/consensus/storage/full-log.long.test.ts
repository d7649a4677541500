import { expect, test } from 'vitest';
import { codeOf } from '../../../../../core/base/errors/index.ts';
import { VirtualClock } from '../../../../../core/base/time/index.ts';
import type { LogFile, LogFs } from '../../../../../core/base/wal/index.ts';
import { openRaftStorage } from '../../../../../gateway/cluster/consensus/storage/index.ts';
import { PowerCutFs, SEGMENT_PATH } from '../../../../support/power-cut-fs.ts';
import { DIRECTORY, entryAt, snapshotAt } from './script.ts';

/** Discards writes to segments and their mirrors, since storing half a GiB would be slow. */
function hollow(disk: PowerCutFs): LogFs {
  const open = async (path: string, mode: 'create' | 'existing'): Promise<LogFile> => {
    const file = await disk.open(path, mode);
    if (!SEGMENT_PATH.test(path.replace(/\.mirror$/, ''))) return file;
    return {
      ...file,
      close: async () => {},
      datasync: async () => {},
      truncate: async () => {},
      writev: async () => {},
    };
  };
  return new Proxy(disk, {
    get: (target, name) => {
      if (name === 'open') return open;
      const value = Reflect.get(target, name);
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });
}

/** The payload size of the last entries. Small enough that the full log has no room left even for a record without entries. */
const SIZE = 60;

test('a log at its size limit after failed checkpoints accepts entries again after one succeeds', async () => {
  const storage = await openRaftStorage(DIRECTORY, { clock: new VirtualClock(), fs: hollow(new PowerCutFs()) });
  const hardState = { term: 1, vote: 0, commit: 1 };
  await storage.persist({ snapshot: snapshotAt(1, 1), hardState, entries: [] });
  const filler = Buffer.alloc(4_000_000, 'x');
  const batchAt = (index: number, bytes: number) => ({
    snapshot: undefined,
    hardState: { ...hardState, commit: index },
    entries: [{ ...entryAt(index, 1), data: filler.subarray(0, bytes) }],
  });
  let index = 2;
  let code: unknown;
  for (let left = 512 * 1024 ** 2; code === undefined; index += 1) {
    const bytes = left > 4_300_000 ? 4_000_000 : left > 400_000 ? left - 300_000 : SIZE;
    left -= bytes + 50;
    code = await storage.persist(batchAt(index, bytes)).then(() => undefined, codeOf);
  }
  expect(code).toBe('LOG_FULL');

  // Both writes must succeed, or a member would retry them forever.
  expect(await storage.checkpoint(snapshotAt(index - 2, 1)).catch(codeOf)).toBeUndefined();
  expect(await storage.persist(batchAt(index - 1, SIZE)).catch(codeOf)).toBeUndefined();
});
