import { z } from 'zod';
import { tryParseJson } from '../../../../core/base/bytes/index.ts';
import type { KeyValue } from '../../../../core/protocol/kv-store.ts';
import { decisionKey, doneKey, preparedKey, registerKey } from './keys.ts';
import { outcomeRecordSchema, type Prepared, preparedSchema, registerSchema } from './records.ts';

/** When this sweeper first saw each key, in monotonic ms. Clocks of different sites are never compared. */
export type Seen = ReadonlyMap<string, number>;

export interface SweepWork {
  seen: Seen;
  /** Transactions prepared here and undecided past their decideWithinMs. */
  recover: { id: string; prepared: Prepared }[];
  /** Transactions whose records can be deleted: they ended so long ago that no request for them can still be in flight. */
  forget: { id: string; participants: string[]; keys: string[] }[];
  /** Keys whose values are not valid records. */
  damaged: string[];
}

const remnantSchema = z.union([outcomeRecordSchema, registerSchema]);
const REMNANTS = [decisionKey(''), doneKey(''), registerKey('')];

/** Finds which of a site's transaction records need recovery or deletion. Ignores keys under other prefixes. */
export function sweep(seen: Seen, keyValues: KeyValue[], nowMs: number, retainMs: number): SweepWork {
  const present = new Map(keyValues.map(({ key }) => [key, seen.get(key) ?? nowMs]));
  const work: SweepWork = { seen: present, recover: [], forget: [], damaged: [] };
  const forget = new Map<string, SweepWork['forget'][number]>();
  for (const { key, value } of keyValues) {
    const ageMs = nowMs - present.get(key)!;
    const id = idIn(key, preparedKey(''));
    if (id !== undefined) {
      const prepared = tryParseJson(value, preparedSchema);
      if (prepared === undefined) work.damaged.push(key);
      else if (ageMs >= prepared.decideWithinMs) work.recover.push({ id, prepared });
      continue;
    }
    const ended = REMNANTS.map((prefix) => idIn(key, prefix)).find((one) => one !== undefined);
    if (ended === undefined || ageMs < retainMs || present.has(preparedKey(ended))) continue;
    const participants = tryParseJson(value, remnantSchema)?.participants;
    if (participants === undefined) work.damaged.push(key);
    else forget.set(ended, { id: ended, participants, keys: [...(forget.get(ended)?.keys ?? []), key] });
  }
  work.forget.push(...forget.values());
  return work;
}

function idIn(key: string, prefix: string): string | undefined {
  return key.startsWith(prefix) ? key.slice(prefix.length) : undefined;
}
