import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { z } from 'zod';
import { tryParseJson } from '../../../core/bytes/index.ts';
import { writeFileAtomic } from '../../../core/files/index.ts';

/* Only `status` compares the store's count with the gateways', so the acknowledged difference is kept in the mesh's data folder. */
const FILE = 'store-gap.json';
const schema = z.object({ version: z.literal(1).optional(), acknowledged: z.number() });

/** A damaged file, or one of another version, acknowledges nothing. */
export function acknowledgedStoreGap(dataDir: string): number {
  const path = join(dataDir, FILE);
  return existsSync(path) ? (tryParseJson(readFileSync(path), schema)?.acknowledged ?? 0) : 0;
}

export function acknowledgeStoreGap(dataDir: string, readings: number): Promise<void> {
  return writeFileAtomic(join(dataDir, FILE), JSON.stringify({ acknowledged: readings }));
}
