import { spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { appendFileSync, mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { freeBytesOf } from '../../core/base/files/index.ts';
import { StoreRemote } from '../../core/clients/store-client/remote.ts';
import { queryStore } from '../../core/site/local-mesh/store-query.ts';
import { KillableNode } from '../integration/killable-node.ts';
import { eventually } from '../support/eventually.ts';
import { lattice } from '../support/mesh.ts';
import { json, kill } from './served-node.ts';

const MIB = 1024 * 1024;
const DISK_BYTES = 260 * MIB;
const HOUR_MS = 3_600_000;
const disk = mkdtempSync(join(tmpdir(), 'lattice-disk-'));
const isMounted = spawnSync('mount', ['-t', 'tmpfs', '-o', `size=${DISK_BYTES}`, 'tmpfs', disk]).status === 0;
const soon = (check: () => unknown) => eventually(async () => check(), 60_000, 300);
let node: KillableNode;
afterAll(async () => {
  await node?.destroy();
  if (isMounted) spawnSync('umount', ['-l', disk]);
  rmSync(disk, { recursive: true, force: true });
});

async function fill(leftBytes = 0): Promise<void> {
  const append = (bytes: number) => appendFileSync(join(disk, 'filler'), Buffer.alloc(bytes));
  if (leftBytes > 0) append((await freeBytesOf(disk)) - leftBytes);
  // More than the disk holds, since the node may free space at any moment.
  else expect(() => append(DISK_BYTES + MIB)).toThrow(/ENOSPC/);
}

function chunkBytes(): number {
  const folder = join(node.dataDir, 'store/chunks');
  return readdirSync(folder).reduce((sum, name) => sum + statSync(join(folder, name)).size, 0);
}

describe.skipIf(!isMounted)(`a node short of space${isMounted ? '' : ' (needs root, to mount a tmpfs)'}`, () => {
  const run = (command: string) => lattice(...command.split(' '), '--data', node.dataDir);

  beforeAll(async () => {
    node = await KillableNode.prepare(disk);
    await node.spawn();
    const { url, db } = node.endpoints.store;
    const store = new StoreRemote(url, db, node.endpoints);
    for (const device of ['a', 'b', 'c']) {
      const line = (_: unknown, hours: number): string =>
        `reading,device=${device},site=home level=1,note="${randomBytes(900).toString('base64')}" ${Date.now() - hours * HOUR_MS}`;
      expect(
        await store.write(Array.from({ length: 2_400 }, line).join('\n'), { db, precision: 'ms' }),
      ).toBeUndefined();
    }
    await store.ask('POST', '/store/compact');
  });

  it('stops backups and exports that do not fit, and leaves nothing behind', async () => {
    await fill(131 * MIB);
    const before = readdirSync(disk);
    for (const command of ['backup', 'store backup', 'store export', 'data export --output'])
      expect((await run(`${command} ${disk}/out`)).stderr, command).toContain('too little space');
    expect(readdirSync(disk)).toEqual(before);
  });

  it('refuses an import and a scheduled backup', async () => {
    appendFileSync(join(disk, 'in.lp'), 'reading,device=d,site=home level=1\n');
    await fill(100 * MIB);
    expect((await run(`store import ${disk}/in.lp`)).stderr).toMatch(/DISK_FULL.*The import stopped/);
    await run('backups --schedule daily');
    await soon(async () =>
      expect(await run('status')).toMatchObject({ code: 0, stdout: expect.stringContaining('does not fit') }),
    );
    await run(`backups --folder ${join(node.dataDir, 'backups')}`);
    await soon(async () =>
      expect(await run('status')).toMatchObject({ code: 1, stdout: expect.stringContaining('too little space') }),
    );
    await json(node, 'backups --schedule off');
  });

  it('shortens the retention after a restart at 0 bytes, and frees the space [full]', async () => {
    const before = chunkBytes();
    await kill(node);
    await fill();
    await node.spawn();
    await fill();
    await json(node, 'site set --retention 60d --yes');
    await soon(() => expect(chunkBytes()).toBeLessThan(0.7 * before));
    const reserve = join(node.dataDir, 'store/space.reserve');
    await soon(() => expect(statSync(reserve).size).toBeGreaterThanOrEqual(4 * MIB));
  });

  it('deletes a device at 0 bytes, and frees the space [full]', async () => {
    const before = chunkBytes();
    await fill();
    await json(node, 'data delete --device a --yes');
    await soon(() => expect(chunkBytes()).toBeLessThan(0.8 * before));
    const left = await queryStore(node.endpoints, 'SELECT count(level) FROM reading GROUP BY device');
    expect(left.map(({ tags }) => tags?.['device'])).toEqual(['b', 'c']);
  });
});
