import { join } from 'node:path';
import { z } from 'zod';
import { errnoOf, LatticeError, messageOf } from '../../base/errors/index.ts';
import { existsMirrored, readMirrored, writeMirrored } from '../../base/files/index.ts';
import { LAYOUT_VERSION, versionsOf } from './mirrors.ts';

/*
 * The process counts that a data folder was created with. Acknowledged messages wait in individual processes' folders: gateway
 * buffers and broker sessions. Different counts could strand those messages or hide a store's data, so changing them must be
 * forced.
 */
const countsSchema = z.strictObject({
  brokers: z.int().min(1),
  gateways: z.int().min(1),
  stores: z.int().min(1).default(1),
});

export type MeshCounts = z.infer<typeof countsSchema>;

export const DEFAULT_COUNTS: MeshCounts = { brokers: 2, gateways: 3, stores: 1 };

/** False until a first start, a join or a restore has filled the folder. */
export function hasCounts(dataDir: string): boolean {
  return existsMirrored(countsPath(dataDir));
}

/** Undefined before the first start. Throws CONFIG_UNREADABLE. */
export function readCounts(dataDir: string): MeshCounts | undefined {
  const path = countsPath(dataDir);
  try {
    const saved = JSON.parse(readMirrored(path).toString());
    // All versions have the same counts.
    if (versionsOf('layout.json').includes(saved.version)) delete saved.version;
    return countsSchema.parse(saved);
  } catch (cause) {
    if (errnoOf(cause) === 'ENOENT') return undefined;
    throw new LatticeError('CONFIG_UNREADABLE', `${path}: ${messageOf(cause)}`, { cause });
  }
}

export async function saveCounts(
  dataDir: string,
  { brokers, gateways, stores = 1 }: Omit<MeshCounts, 'stores'> & { stores?: number | undefined },
): Promise<void> {
  const layout = { version: LAYOUT_VERSION, brokers, gateways, stores };
  await writeMirrored(countsPath(dataDir), `${JSON.stringify(layout, null, 2)}\n`, { isPlain: true });
}

export interface WantedCounts {
  brokers?: number | undefined;
  gateways?: number | undefined;
  stores?: number | undefined;
  forceLayout: boolean;
}

/** Each count is the requested one, else the saved one, else the default. Throws REFUSED_FOR_SAFETY. */
export function settleCounts(dataDir: string, saved: MeshCounts | undefined, wanted: WantedCounts): MeshCounts {
  const { brokers, gateways, stores } = saved ?? DEFAULT_COUNTS;
  const counts = {
    brokers: wanted.brokers ?? brokers,
    gateways: wanted.gateways ?? gateways,
    stores: wanted.stores ?? stores,
  };
  const isOther = counts.brokers !== brokers || counts.gateways !== gateways || counts.stores !== stores;
  if (saved === undefined || !isOther || wanted.forceLayout) return counts;
  throw new LatticeError(
    'REFUSED_FOR_SAFETY',
    `${dataDir} was created with ${optionsOf({ brokers, gateways, stores })}; with ${optionsOf(counts)}, buffered readings may never reach the store, and data in removed stores becomes unavailable. ` +
      'Use the original counts or another --data folder, or add --force-layout to start anyway.',
  );
}

function optionsOf({ brokers, gateways, stores }: MeshCounts): string {
  return `--brokers ${brokers} --gateways ${gateways}${stores === 1 ? '' : ` --stores ${stores}`}`;
}

function countsPath(dataDir: string): string {
  return join(dataDir, 'layout.json');
}
