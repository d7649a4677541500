import { join } from 'node:path';
import { z } from 'zod';
import { loadConfig } from '../../base/config/index.ts';
import { LatticeError, messageOf } from '../../base/errors/index.ts';
import { existsMirrored, readMirrored, writeMirrored } from '../../base/files/index.ts';
import { type Machine, type MeshNetwork, type NetworkChoice, resolveNetwork, thisMachine } from './network.ts';

const savedSchema = z.object({ listen: z.string(), advertise: z.string().optional() });

/**
 * The network to start with: the options, else the saved ones, else loopback. `listen` replaces both saved values. Throws USAGE,
 * CONFIG_INVALID, CONFIG_UNREADABLE.
 */
export async function settleNetwork(
  dataDir: string,
  wanted: NetworkChoice,
  machine: Machine = thisMachine,
): Promise<MeshNetwork> {
  const path = networkPath(dataDir);
  if (wanted.listen !== undefined || !existsMirrored(path)) return resolveNetwork(wanted, machine);
  const saved = await resolveNetwork(loadConfig(path, savedSchema), machine).catch((cause: unknown) => {
    throw new LatticeError('CONFIG_INVALID', `${path}: the saved ${messageOf(cause)}`, { cause });
  });
  return wanted.advertise === undefined ? saved : resolveNetwork({ ...saved, advertise: wanted.advertise }, machine);
}

/** Saves the options rather than the resolved addresses, which may differ at the next start. */
export async function saveNetwork(dataDir: string, { listen, advertise }: z.infer<typeof savedSchema>): Promise<void> {
  const path = networkPath(dataDir);
  const text = `${JSON.stringify({ listen, advertise }, null, 2)}\n`;
  // Skip an unchanged file, so that a restart works on a full disk.
  if (!existsMirrored(path) || readMirrored(path).toString() !== text)
    await writeMirrored(path, text, { isPlain: true });
}

function networkPath(dataDir: string): string {
  return join(dataDir, 'network.json');
}
