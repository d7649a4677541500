import { spawnSync } from 'node:child_process';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeEach, describe, expect, it } from 'vitest';
import { LatticeError } from '../../../../core/base/errors/index.ts';
import type { Bounds } from '../../../../gateway/pipeline/overflow/buffer-limits.ts';
import { eventually } from '../../../support/eventually.ts';
import { sweep } from '../../../support/tier.ts';
import { PointStore, startBuffered } from './buffered-gateway.ts';

const MIB = 1024 * 1024;
const NOW_MS = Date.now();
const DEVICES = 5;
const BOUNDS: Bounds = {
  bytesMax: MIB,
  segmentBytes: 64 * 1024,
  atBound: 'reject',
  keepEvery: 2,
  freeBytesMin: 0,
  ageMsMax: 0,
};

type Buffered = Awaited<ReturnType<typeof startBuffered>>;

/** Sends readings as brokers do, without retrying the refused ones. Returns how many were accepted. */
async function send({ intake, care }: Buffered, fromSeq: number, toSeq: number, withNumbers = true): Promise<number> {
  let taken = 0;
  for (let seq = fromSeq; seq <= toSeq; seq += 200) {
    const sent = Array.from({ length: 200 * DEVICES }, async (_, index) => {
      const [device, number] = [index % DEVICES, seq + Math.floor(index / DEVICES)];
      const identity = withNumbers ? { boot: 'b', seq: number } : {};
      const payload = Buffer.from(JSON.stringify({ ...identity, ts: NOW_MS - 1e8 + number, temperature: number / 10 }));
      try {
        await intake.take(`mesh/v1/home/d${device}/state`, payload);
        taken++;
      } catch (error) {
        // Only a full disk or a full buffer may refuse a reading.
        if (!(error instanceof LatticeError) || !/^(LOG_FULL|DISK_FULL)$/.test(error.code)) throw error;
      }
    });
    await Promise.all(sent);
    await care.look();
  }
  return taken;
}

async function expectClosed(gateway: Buffered, store: PointStore, taken: number): Promise<void> {
  store.isUp = true;
  await eventually(() => expect(gateway.replicator.position).toBe(gateway.log.nextPosition));
  const { sent, stored, buffered, dropped, missing, lost } = gateway.account();
  expect({ sent, buffered, missing, lost }).toEqual({ sent: taken, buffered: 0, missing: 0, lost: 0 });
  expect([store.readings.length, store.declared], 'the store has them, or a gap that says so').toEqual([
    stored,
    dropped,
  ]);
  expect(stored + dropped).toBe(taken);
  expect(dropped).toBeGreaterThan(0);
}

const mountPoint = await mkdtemp(join(tmpdir(), 'lattice-bounds-tmpfs-'));
const mounting = spawnSync('mount', ['-t', 'tmpfs', '-o', 'size=2m', 'tmpfs', mountPoint], { encoding: 'utf8' });
const isMounted = mounting.status === 0;
const reason = isMounted ? '' : ' (needs permission to mount a tmpfs: run as root)';

afterAll(async () => {
  if (isMounted) spawnSync('umount', ['-l', mountPoint]);
  await rm(mountPoint, { recursive: true, force: true });
});

let directory: string;
let store: PointStore;

beforeEach(async () => {
  directory = await mkdtemp(join(isMounted ? mountPoint : tmpdir(), 'lattice-bounds-'));
  store = new PointStore();
  return () => rm(directory, { recursive: true, force: true });
});

describe('a buffer at its limit', () => {
  it('drops the oldest, reports which, and reconciles, also after a restart', async () => {
    const bounds: Bounds = { ...BOUNDS, atBound: 'drop-oldest' };
    const before = await startBuffered(directory, bounds, store);
    const taken = await send(before, 1, 4_000);
    expect(taken).toBe(4_000 * DEVICES);
    expect(before.log.bytes).toBeLessThan(MIB);
    await before.stop();
    const gateway = await startBuffered(directory, bounds, store);
    await expectClosed(gateway, store, taken);
    expect(store.readings).toContain('d0/4000');
    expect(store.readings).not.toContain('d0/1');
    await gateway.stop();
  });

  it('downsamples the oldest, and keeps the whole time range', async () => {
    const gateway = await startBuffered(directory, { ...BOUNDS, atBound: 'thin' }, store);
    const taken = await send(gateway, 1, 4_000);
    await expectClosed(gateway, store, taken);
    for (let device = 0; device < DEVICES; device++) {
      const seqs = store.readings.flatMap((name) => (name.startsWith(`d${device}/`) ? [Number(name.slice(3))] : []));
      const steps = seqs.sort((one, other) => one - other).map((seq, index) => seq - (seqs[index - 1] ?? 0));
      expect(Math.max(...steps), 'no hole of any length').toBeLessThanOrEqual(32);
      expect(seqs.length).toBeLessThan(4_000);
    }
    await gateway.stop();
  });

  it('drops expired readings, and counts unnumbered ones', async () => {
    const gateway = await startBuffered(directory, { ...BOUNDS, ageMsMax: 1e8 - 150 }, store);
    // Timestamps are 1e8 ms old, plus 1 ms per sequence number.
    const taken = await send(gateway, 1, 400, false);
    await expectClosed(gateway, store, taken);
    expect(gateway.account().dropped).toBeGreaterThan(0);
    await gateway.stop();
  });

  it('expires nothing by a clock that may be wrong, as after a start', async () => {
    const gateway = await startBuffered(directory, { ...BOUNDS, ageMsMax: 1e8 - 150 }, store, () => false);
    const taken = await send(gateway, 1, 400);
    expect(gateway.account()).toMatchObject({ sent: taken, buffered: taken, dropped: 0 });
    await gateway.stop();
  });
});

describe.skipIf(!isMounted)(`a real disk of 2 MiB that fills up${reason}`, () => {
  it.each(sweep<Bounds['atBound'][]>(['reject', 'drop-oldest'], ['reject', 'drop-oldest', 'thin']))(
    '%s: goes on, and the store has every reading that was taken, or a gap that says so',
    async (atBound) => {
      const gateway = await startBuffered(
        directory,
        { ...BOUNDS, bytesMax: 64 * MIB, atBound, freeBytesMin: MIB },
        store,
      );
      const taken = await send(gateway, 1, 5_000);
      if (atBound === 'reject') {
        expect(taken).toBeLessThan(5_000 * DEVICES);
        store.isUp = true;
        await eventually(() => expect(store.readings.length).toBe(taken));
      } else {
        expect(taken).toBe(5_000 * DEVICES);
        await expectClosed(gateway, store, taken);
      }
      await gateway.stop();
    },
  );

  it('trims stored records when something else has filled it', async () => {
    const gateway = await startBuffered(directory, BOUNDS, store);
    await send(gateway, 1, 1_000);
    await gateway.save();
    const ballast = join(directory, 'ballast');
    await expect(writeFile(ballast, Buffer.alloc(2 * MIB))).rejects.toMatchObject({ code: 'ENOSPC' });
    store.isUp = true;
    await eventually(() => expect(gateway.replicator.position).toBe(gateway.log.nextPosition));
    await gateway.save();
    expect(gateway.log.firstPosition).toBeGreaterThan(3_000);
    await gateway.stop();
  });
});
