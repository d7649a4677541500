import { crc32 } from 'node:zlib';
import type { DaySummary } from '../../../core/clients/store-client/index.ts';
import type { Column, Run } from '../columns.ts';
import type { Field } from '../types.ts';

const pair = new Float64Array(2);
const words = new Int32Array(pair.buffer);

/** Adds points of one series and day. They are hashed if the series' `key` is given. */
export function summarize(into: DaySummary, run: Run, fields: ReadonlyMap<string, Field>, key?: string): void {
  into.rows += run.to - run.from;
  into.points += count(run, fields.get('tq'));
  into.numbered += count(run, fields.get('seq'));
  if (key === undefined) return;
  for (const { id, name } of fields.values()) {
    const column = run.column(id);
    if (column) into.hash = (into.hash + hashOf(run, column, crc32(`${key} ${name}`))) | 0;
  }
}

function count(run: Run, field: Field | undefined): number {
  const values = field && run.column(field.id)?.values;
  let found = 0;
  if (values) for (let at = run.from; at < run.to; at++) if (!Number.isNaN(values[at])) found++;
  return found;
}

function hashOf({ timesNs, from, to }: Run, { values, texts, wide }: Column, seed: number): number {
  const ofTexts: number[] = [];
  let sum = 0;
  for (let at = from; at < to; at++) {
    const value = values[at] as number;
    if (Number.isNaN(value)) continue;
    if (texts) ofTexts[value] ??= crc32(texts[value] as string);
    pair[0] = timesNs[at] as number;
    // Hash -0 as 0, since a replica that was copied through JSON has 0 there.
    pair[1] = (texts ? ofTexts[value] : wide?.has(at) ? crc32(`${wide.get(at)}`) : value) || 0;
    let hash = seed | 0;
    for (let word = 0; word < 4; word++) {
      hash = Math.imul(hash ^ (words[word] as number), 0x85eb_ca6b);
      hash = Math.imul(hash ^ (hash >>> 15), 0xc2b2_ae35);
      hash ^= hash >>> 16;
    }
    sum = (sum + hash) | 0;
  }
  return sum;
}
