import { randomBytes } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { expect, it, onTestFinished } from 'vitest';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { chunkHash } from '../../../../core/device/artifacts/index.ts';
import { ChunkFiles } from '../../../../gateway/devices/artifacts/chunk-files.ts';
import { ChunkReconciler } from '../../../../gateway/devices/artifacts/chunk-reconciler.ts';

const HOUR_MS = 3_600_000;

it('keeps a chunk that is requested just before its deletion', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'lattice-keeper-'));
  onTestFinished(() => rm(directory, { recursive: true, force: true }));
  const files = await ChunkFiles.open({ directory, bytesMax: 1_000_000 });
  const [asked, unasked] = [randomBytes(10), randomBytes(10)];
  for (const bytes of [asked, unasked]) await files.write(chunkHash(bytes), bytes);
  const clock = new VirtualClock();
  const reconciler: ChunkReconciler = new ChunkReconciler({
    own: 'gateway-1',
    copies: 2,
    gateways: () => ['gateway-1'],
    files,
    clock,
    log: pino({ level: 'silent' }),
    exchange: { heldBy: async () => new Set() },
    fetch: async () => undefined,
    catalogue: {
      list: async ({ isFresh = false } = {}) => {
        // An upload starts while the other gateways are queried, and is told that the chunk exists.
        if (isFresh) reconciler.noteAsked([chunkHash(asked)]);
        return [];
      },
    },
  });
  await reconciler.look();
  clock.advance(HOUR_MS);
  await reconciler.look();
  expect(files.names()).toEqual([chunkHash(asked)]);
});
