import { describe, expect, test } from 'vitest';
import { codeOf, LatticeError } from '../../../core/base/errors/index.ts';
import { Fence, type TokenStore } from './fence.ts';

class Disk implements TokenStore {
  token = 0;
  log: string[] = [];
  isBroken = false;

  async load(): Promise<number> {
    return this.token;
  }

  async save(token: number): Promise<void> {
    if (this.isBroken) throw new LatticeError('DISK_FULL', 'no room');
    this.log.push(`save ${token}`);
    this.token = token;
  }

  operation(name: string): () => Promise<string> {
    return async () => {
      this.log.push(name);
      return name;
    };
  }
}

const code = (call: Promise<unknown>) => call.then(() => 'done', codeOf);

describe('fence', () => {
  test('refuses a token that is older than any it has seen', async () => {
    const disk = new Disk();
    const fence = await Fence.open(disk);
    expect(await fence.run(5, disk.operation('five'))).toBe('five');
    expect(await code(fence.run(4, disk.operation('four')))).toBe('FENCED');
    expect(await fence.run(5, disk.operation('five again'))).toBe('five again');
    expect(await fence.run(7, disk.operation('seven'))).toBe('seven');
    expect(await code(fence.run(5, disk.operation('late')))).toBe('FENCED');
    expect(disk.log).toEqual(['save 5', 'five', 'five again', 'save 7', 'seven']);
    expect(fence.refused).toBe(2);
  });

  test('remembers after a restart', async () => {
    const disk = new Disk();
    await (await Fence.open(disk)).run(5, disk.operation('five'));
    const fence = await Fence.open(disk);
    expect(fence.highestToken).toBe(5);
    expect(await code(fence.run(4, disk.operation('four')))).toBe('FENCED');
  });

  test('does nothing under a token that it could not save', async () => {
    const disk = new Disk();
    const fence = await Fence.open(disk);
    disk.isBroken = true;
    expect(await code(fence.run(5, disk.operation('five')))).toBe('DISK_FULL');
    expect(fence.highestToken).toBe(0);
    disk.isBroken = false;
    expect(await fence.run(5, disk.operation('five'))).toBe('five');
  });

  test("no operation of an older holder is in flight when a newer one's begins", async () => {
    const disk = new Disk();
    const fence = await Fence.open(disk);
    const slow = Promise.withResolvers<void>();
    const old = fence.run(1, async () => {
      await slow.promise;
      disk.log.push('old is done');
    });
    const newer = fence.run(2, disk.operation('new'));
    const late = code(fence.run(1, disk.operation('late')));
    slow.resolve();
    await Promise.all([old, newer]);
    expect(await late).toBe('FENCED');
    expect(disk.log).toEqual(['save 1', 'old is done', 'save 2', 'new']);
  });

  test('a failed operation blocks no others', async () => {
    const disk = new Disk();
    const fence = await Fence.open(disk);
    const failed = fence.run(1, () => Promise.reject(new LatticeError('STORE_UNREACHABLE', 'away')));
    const next = fence.run(1, disk.operation('next'));
    expect(await code(failed)).toBe('STORE_UNREACHABLE');
    expect(await next).toBe('next');
  });

  test('rejects operations when too many wait', async () => {
    const disk = new Disk();
    const fence = await Fence.open(disk, { waitingMax: 2 });
    const slow = Promise.withResolvers<void>();
    const first = fence.run(1, () => slow.promise);
    // Let the first operation start, so that it leaves the queue.
    await new Promise((resolve) => setImmediate(resolve));
    const waiting = [fence.run(1, disk.operation('a')), fence.run(1, disk.operation('b'))];
    expect(await code(fence.run(1, disk.operation('c')))).toBe('COORDINATION_REJECTED');
    expect(fence.refused).toBe(1);
    slow.resolve();
    await Promise.all([first, ...waiting]);
    expect(disk.log).toEqual(['save 1', 'a', 'b']);
  });
});
