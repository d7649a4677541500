import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { onTestFinished } from 'vitest';
import { LatticeError } from '../../../../core/base/errors/index.ts';
import type { EncryptionKey } from '../../../../core/base/files/index.ts';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { chooseSnapshot } from '../../../../server/backup/snapshots/choose.ts';
import type { SourceStore } from '../../../../server/backup/snapshots/copy.ts';
import { type ReadOptions, SnapshotReader } from '../../../../server/backup/snapshots/reader.ts';
import { Repository } from '../../../../server/backup/snapshots/repository.ts';
import { type RunOptions, runSnapshot } from '../../../../server/backup/snapshots/run.ts';
import type { Target } from '../../../../server/backup/snapshots/target.ts';
import { listForSnapshot } from '../../../../store/http/snapshot.ts';
import { openHere } from '../../../store/engine/engine-support.ts';

export const DAY_MS = 86_400_000;

export class MemoryTarget implements Target {
  readonly title = 'memory';
  readonly files = new Map<string, Buffer>();
  key: EncryptionKey | undefined;
  /**
   * An injected fault. After `after` successful operations, the next one fails, and a write stores only half its bytes. All later ones fail
   * too. `kill` applies to writes and removals, and `full` (a full disk) only to writes.
   */
  fault: { kind: 'kill' | 'full'; after: number } | undefined;

  list = async () => new Map([...this.files].map(([name, { length }]) => [name, length]));
  read = async (name: string) => this.files.get(name);
  close = async () => {};

  async write(name: string, bytes: Buffer): Promise<void> {
    const left = this.fault ? this.fault.after-- : 1;
    if (left >= 0) this.files.set(name, Buffer.from(left > 0 ? bytes : bytes.subarray(0, bytes.length / 2)));
    if (left <= 0) throw this.fault?.kind === 'full' ? new LatticeError('DISK_FULL', 'fault') : new Error('fault');
  }

  async remove(name: string): Promise<void> {
    if (this.fault?.kind === 'kill' && this.fault.after-- <= 0) throw new Error('fault');
    this.files.delete(name);
  }

  /** Changes a byte of each file whose name contains the text. */
  damage(text: string): void {
    for (const [name, bytes] of this.files) if (name.includes(text)) bytes[bytes.length >> 1]!++;
  }

  load(): Promise<Repository> {
    return new Repository(this, this.key).load();
  }

  async restore(number?: number, options: ReadOptions = {}) {
    const repository = await this.load();
    const reader = new SnapshotReader(repository, chooseSnapshot(repository, number), options);
    await Readable.from(reader.records()).toArray();
    return openSite('', (dataDir) => reader.restoreStore(dataDir));
  }
}

/** Opens a minimal site to back up: a real storage engine, and a secrets.json with the content `secrets`. */
export async function openSite(secrets = '', fill?: (dataDir: string) => Promise<void>) {
  const place = mkdtempSync(join(tmpdir(), 'lattice-snapshots-'));
  onTestFinished(() => rmSync(place, { recursive: true }));
  const [dataDir, clock] = [join(place, 'store'), new VirtualClock()];
  await fill?.(dataDir);
  const engine = await openHere(dataDir, { clock });
  onTestFinished(() => engine.close());
  await engine.createDatabase('db');
  const store: SourceStore = { ...engine.snapshot, name: 'store', list: () => listForSnapshot({ engine }) };
  return {
    dataDir,
    clock,
    engine,
    store,
    write: (lines: string, token?: number) =>
      engine.write({
        database: 'db',
        body: Buffer.from(lines),
        stampUnitNs: 1n,
        fence: token ? { scope: 'job', token } : undefined,
      }),
    backUp(target: MemoryTarget, options: RunOptions = {}, stores = [store]) {
      const records = Readable.from([{ type: 'file', name: 'secrets.json', data: secrets }]);
      return runSnapshot(target, target.key, { site: 'home', place, records, missing: [], stores, clock }, options);
    },
  };
}
