import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import type { DurableLog, LogGap } from '../../../../core/base/wal/index.ts';

export { payloadOf } from './payload.ts';

/** A temporary folder that is removed after the test. */
export async function scratchFolder(): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'lattice-log-'));
  onTestFinished(() => rm(folder, { recursive: true, force: true }));
  return folder;
}

/** All readable records, by position. */
export async function readAll(log: DurableLog, bytesMax = 300): Promise<Map<number, string>> {
  const all = new Map<number, string>();
  let position = log.firstPosition;
  for (;;) {
    const records = await log.read(position, bytesMax);
    if (records.length === 0) return all;
    for (const record of records) all.set(record.position, Buffer.from(record.payload).toString());
    position = records.at(-1)!.position + 1;
  }
}

export function positionsOf(gaps: readonly LogGap[]): number[] {
  return gaps.flatMap((gap) =>
    Array.from({ length: gap.toPosition - gap.fromPosition + 1 }, (_, index) => gap.fromPosition + index),
  );
}

/** The offset of a segment's padding, computed from the lengths alone. No frame starts with zeros. */
export function endOfFrames(content: Buffer): number {
  let end = 32;
  while (end + 20 <= content.length && content.readUInt32LE(end) !== 0) end += 20 + content.readUInt32LE(end + 8);
  return Math.min(end, content.length);
}
