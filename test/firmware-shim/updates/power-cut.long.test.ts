import { mkdtemp, readFile, readlink, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { CHUNK_BYTES, chunkHash } from '../../../core/device/artifacts/index.ts';
import { runningVersion, type Slot, stepUpdate, type UpdateEvent } from '../../../core/device/updates/index.ts';
import { ReleaseFolder } from '../../../firmware-shim/updates/release-folder.ts';
import type { SlotFs } from '../../../firmware-shim/updates/slot-fs.ts';
import { cuttingFs, PowerCut, quickFs } from './cut-fs.ts';

const programOf = (version: number): Buffer => Buffer.alloc(1_000, `// version ${version}\n`);

/** One boot of a device, following the shim and its launcher: start, update to the desired version, and report health. */
async function live(directory: string, desired: number, isWell: (version: number) => boolean, fs: SlotFs = quickFs) {
  const folder = new ReleaseFolder({ directory, fs, onDamaged: (reason) => expect.fail(reason) });
  const take = async (event: UpdateEvent) => {
    const before = await folder.load();
    const { state, effects } = stepUpdate(before, event);
    if (state !== before || event.type === 'started') await folder.save(state);
    return { state, effects };
  };
  for (;;) {
    const { state } = await take({ type: 'started' });
    const program = await folder.programOf(state);
    // At every start, the selected program is intact.
    const version = runningVersion(state);
    if (program === undefined) expect(version).toBe(0);
    else expect((await readFile(program)).equals(programOf(version))).toBe(true);
    if (state.trial !== undefined) {
      const told = await take(isWell(version) ? { type: 'well' } : { type: 'unwell', reason: 'It is not.' });
      if (told.effects.length > 0) continue;
    }
    const wanted = { version: desired, attempt: 1 };
    const [effect] = (await take({ type: 'desired', wanted })).effects;
    if (effect?.type !== 'fetch') return { state: await folder.load(), folder };
    await fetchInto(folder, effect.slot, desired);
    await take({ type: 'fetched', wanted });
  }
}

async function fetchInto(folder: ReleaseFolder, slot: Slot, version: number): Promise<void> {
  const program = programOf(version);
  const writer = await folder.begin(slot, [chunkHash(program)]);
  if (writer.written === 0) await writer.write(program);
  await writer.finish();
}

async function inFolder(work: (directory: string) => Promise<void>): Promise<void> {
  const directory = await mkdtemp(join(tmpdir(), 'lattice-releases-'));
  try {
    await work(directory);
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

for (const isWell of [true, false]) {
  it(`survives a power cut at every step of an update to a release that is ${isWell ? 'well' : 'not well'}`, async () => {
    const judge = (version: number): boolean => version < 3 || isWell;
    let stepsMax = 0;
    for (let isCut = true; isCut; stepsMax++) {
      await inFolder(async (directory) => {
        await live(directory, 2, judge);
        isCut = await live(directory, 3, judge, cuttingFs(stepsMax).fs).then(
          () => false,
          (error) => error instanceof PowerCut || Promise.reject(error),
        );
        const { state } = await live(directory, 3, judge);
        expect(runningVersion(state)).toBe(isWell ? 3 : 2);
        expect(await readlink(join(directory, 'current'))).toBe(state.runs);
        expect(state.failed?.reason).toBe(isWell ? undefined : 'It is not.');
      });
    }
    expect(stepsMax).toBeGreaterThan(20);
  });
}

it('resumes a partly downloaded release', () =>
  inFolder(async (directory) => {
    const folder = new ReleaseFolder({ directory, onDamaged: (reason) => expect.fail(reason) });
    const chunks = [1, 2].map((filling) => Buffer.alloc(CHUNK_BYTES, filling));
    const writer = await folder.begin('a', chunks.map(chunkHash));
    await writer.write(chunks[0] as Buffer);
    await writer.write(Buffer.from('half a chunk'));
    expect((await folder.begin('a', chunks.map(chunkHash))).written).toBe(1);
    expect((await folder.begin('a', chunks.toReversed().map(chunkHash))).written).toBe(0);
  }));

it('does not start a release that the card cannot read any more', () =>
  inFolder(async (directory) => {
    await live(directory, 1, () => true);
    const readAt: SlotFs['readAt'] = (path) => Promise.reject(Object.assign(new Error(path), { code: 'EIO' }));
    const folder = new ReleaseFolder({
      directory,
      fs: { ...quickFs, readAt },
      onDamaged: (reason) => expect.fail(reason),
    });
    expect(await folder.programOf({ runs: 'a' })).toBe(undefined);
  }));
