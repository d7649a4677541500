import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { openSink } from '../../../cli/commands/data/sink.ts';

it('names a file only when it is complete, and leaves nothing of one that is abandoned', async ({ onTestFinished }) => {
  const folder = mkdtempSync(join(tmpdir(), 'lattice-sink-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const path = join(folder, 'a.csv');
  const first = await openSink(path, '.');
  await first.write('whole');
  expect(existsSync(path)).toBe(false);
  await first.commit();
  const second = await openSink(path, '.');
  await second.write('part');
  await second.abandon('INCOMPLETE');
  expect([readdirSync(folder), readFileSync(path, 'utf8')]).toEqual([['a.csv'], 'whole']);
  await expect(openSink(folder, '.')).rejects.toMatchObject({ code: 'USAGE' });
  await expect(openSink(join(folder, 'no', 'a.csv'), '.')).rejects.toMatchObject({ code: 'USAGE' });
});

it.runIf(existsSync('/dev/full'))('fails on a full disk (needs /dev/full)', async () => {
  const sink = await openSink('/dev/full', '.');
  await expect(sink.write('row')).rejects.toMatchObject({ code: 'DISK_FAILED' });
  await sink.abandon('');
});
