import { readFileSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { useEncryption } from '../../../core/base/encryption/index.ts';
import { VirtualClock } from '../../../core/base/time/index.ts';
import type { Engine, Measurement } from '../../../store/engine/index.ts';
import { newKeyFile } from '../../support/encryption.ts';
import { chunkFiles, editFile, flipBit, spoilFirstChunk } from '../damage-support.ts';
import { tempFolder } from '../servers.ts';
import { contentsOf, openHere } from './engine-support.ts';

const START_S = 1_760_000_000;
/** Points per device, enough to fill two chunks. */
const EACH = 512;
const POINTS = 2 * EACH;
const HOUR_NS = 3_600_000_000_000n;

let folder: ReturnType<typeof tempFolder>;
let engine: Engine;
let file: string;

const write = (device: string, count = EACH): Promise<unknown> => {
  const lines = Array.from({ length: count }, (_, at) => `reading,device=${device} v=${at * at} ${START_S + at}`);
  return engine.write({ database: 'db', body: Buffer.from(lines.join('\n')), stampUnitNs: 1_000_000_000n });
};
const points = (): number => [...contentsOf(engine).values()].reduce((sum, { size }) => sum + size, 0);
const losses = (): string[] => engine.damage.losses().map(({ text }) => text);
const accept = (): Promise<unknown> => Promise.all(engine.damage.losses().map((loss) => loss.settle()));
const open = (): Promise<Engine> => openHere(folder.path, { clock: new VirtualClock(START_S * 1_000) });

async function restart(harm: () => unknown = () => {}): Promise<void> {
  await engine.close();
  harm();
  engine = await open();
}

afterEach(async () => {
  await engine.close();
  folder.remove();
});

describe.each([false, true])('encrypted: %s', (isEncrypted) => {
  beforeEach(async () => {
    folder = tempFolder();
    if (isEncrypted) await useEncryption({ dataDir: folder.path, encryptionKeyFile: newKeyFile() });
    engine = await open();
    await engine.createDatabase('db');
    await write('a');
    await write('b');
    await engine.check();
    file = chunkFiles(folder.path)[0] as string;
  });

  const withoutIndexCopy = (): void => rmSync(join(folder.path, 'indexes'), { recursive: true });

  test.each<[string, (size: number) => unknown]>([
    ['a bit in a chunk', () => flipBit(file, 8 * 100 + 3)],
    ['a bit in its CRC', () => flipBit(file, 8 * 5)],
    ["a chunk's header", () => editFile(file, (bytes) => bytes.fill(0xff, 0, 4).fill(0xff, 8, 48))],
    ["a bit in the file's version", (size) => flipBit(file, 8 * (size - 11))],
    ['the index and the footer', (size) => truncateSync(file, size - 4 * 48 - 24)],
    ['the index, without its copy', (size) => [withoutIndexCopy(), flipBit(file, 8 * (size - 40))]],
    ['the footer, without the copy', (size) => [withoutIndexCopy(), truncateSync(file, size - 30)]],
  ])('%s costs nothing, and the file is rewritten', async (_what, harm) => {
    const before = contentsOf(engine);
    await restart(() => harm(statSync(file).size));
    expect(contentsOf(engine)).toEqual(before);
    expect(losses()).toEqual([]);
    expect(await engine.damage.repair()).toEqual([file]);
    await restart();
    expect(await engine.damage.repair()).toEqual([]);
    expect(contentsOf(engine)).toEqual(before);
  });

  test('a corrupt chunk is named before any query, and only reads that touch it get a warning', async () => {
    await restart(() => spoilFirstChunk(file));
    const what =
      '256 points of db.autogen (reading,device=a) from 2025-10-09T08:53:20.000Z to 2025-10-09T08:57:35.000Z';
    const text = `${file} is damaged: ${what} cannot be read.`;
    expect(losses()).toEqual([text]);
    expect(points()).toBe(POINTS - 256);
    const reading = engine.database('db')?.defaultPolicy?.measurement('reading') as Measurement;
    const from = (offsetS: number) => ({ fromNs: BigInt(START_S + offsetS) * 1_000_000_000n, toNs: 2n ** 62n });
    expect(reading.warnings?.(from(255))).toEqual([text]);
    expect(reading.warnings?.(from(256))).toEqual([]);
    expect(reading.warnings?.(from(0), reading.series().slice(0, 1))).toEqual([text]);
    expect(reading.warnings?.(from(0), reading.series().slice(1))).toEqual([]);
  });

  test.each<[string, () => unknown, RegExp, number]>([
    ['truncated', () => truncateSync(file, statSync(file).size - 4 * 48 - 40), /256 points .*device=b/, POINTS - 256],
    ['missing', () => rmSync(file), /missing.*1024 points .*device=a; reading,device=b/, 0],
    ['empty, without its index copy', () => [withoutIndexCopy(), truncateSync(file, 0)], /an unknown part of db/, 0],
  ])('a file that is %s stays reported until the loss is accepted', async (_what, harm, text, left) => {
    await engine.alterPolicy('db', 'autogen', { durationNs: 24n * HOUR_NS });
    await restart(harm);
    await engine.expire();
    await engine.compact();
    await restart();
    expect(losses()).toEqual([expect.stringMatching(text)]);
    expect((await engine.check()).damaged).toBeGreaterThan(0);
    await accept();
    await restart();
    expect(await engine.check()).toMatchObject({ damaged: 0, points: left });
  });

  test('a compaction that meets damage keeps the file, and a good copy of that file ends the loss', async () => {
    const intact = readFileSync(file);
    await write('c', 10);
    spoilFirstChunk(file);
    expect(losses()).toEqual([]);
    await engine.compact();
    expect(losses()).toHaveLength(1);
    writeFileSync(file, intact);
    expect(await engine.check()).toMatchObject({ damaged: 0, points: POINTS + 10 });
  });

  test('accepting a loss does not cover damage that is found later', async () => {
    await restart(() => spoilFirstChunk(file));
    editFile(file, (bytes) => bytes.fill(0xa5, bytes.length - 4 * 48 - 56, bytes.length - 4 * 48 - 24));
    await accept();
    expect(losses()).toEqual([expect.stringContaining('512 points')]);
  });

  test('the scrub finds damage in a running store, a chunk at a time', () => {
    spoilFirstChunk(file);
    expect([1, 2, 3, 4].map(() => engine.damage.scrub(1))).toEqual([false, false, false, true]);
    expect(losses()).toHaveLength(1);
  });

  test('any one flipped bit in a log record is corrected', async () => {
    await write('c', 1);
    const log = join(folder.path, 'log', `${'0'.repeat(20)}.log`);
    const intact = readFileSync(log);
    const lastFrame = intact.lastIndexOf(intact.subarray(12, 16));
    // Flip a bit in each part of the last log frame: its marker, CRC, length, position and payload.
    for (const offset of [1, 5, 8, 11, 12, 60]) {
      await restart(() => flipBit(log, 8 * (lastFrame + offset) + 2));
      expect([points(), losses()], `byte ${offset}`).toEqual([POINTS + 1, []]);
      expect(readFileSync(log).equals(intact)).toBe(true);
    }
  });

  test('a lost log record stays reported after a flush, until it is accepted', async () => {
    await write('c');
    await write('d', 1);
    const log = join(folder.path, 'log', `${'0'.repeat(20)}.log`);
    const spoil = (bytes: Buffer): unknown => {
      const end = bytes.findLastIndex((byte) => byte !== 0);
      return bytes.fill(0xa5, end - 2_000, end - 1_900);
    };
    await restart(() => editFile(log, spoil));
    await restart();
    expect(await engine.check()).toMatchObject({ damaged: 1, points: POINTS + 1 });
    await restart();
    expect(losses()).toEqual([expect.stringMatching(/log is damaged: 1 write /)]);
    await accept();
    await restart();
    expect(losses()).toEqual([]);
  });

  test('the catalogue and its copy restore each other, also while the store runs', async () => {
    const [catalogue, copy] = [join(folder.path, 'catalogue.db'), join(folder.path, 'catalogue.db.copy')];
    await restart(() => truncateSync(copy, 100));
    await restart(() => flipBit(catalogue, 8 * 62));
    expect(points()).toBe(POINTS);
    editFile(catalogue, (bytes) => bytes.write('X', isEncrypted ? 200 : bytes.indexOf('device=a')));
    await write('c', 1);
    await engine.check();
    await restart();
    expect([...contentsOf(engine).keys()]).toEqual(['a', 'b', 'c'].map((device) => `reading,device=${device}`));
    expect(losses()).toEqual([]);
  });
});

test('a catalogue without a copy, as 0.2.0 has it before its first flush, is rebuilt from the log', async () => {
  folder = tempFolder();
  engine = await open();
  await engine.createDatabase('db');
  await write('a');
  await restart(() => [rmSync(join(folder.path, 'catalogue.db.copy')), flipBit(join(folder.path, 'catalogue.db'), 0)]);
  expect(points()).toBe(EACH);
});
