import { execFile } from 'node:child_process';
import { realpath, stat } from 'node:fs/promises';
import { resolve } from 'node:path';
import { promisify } from 'node:util';
import { bytes } from '../../core/base/command/output.ts';
import type { Prompter } from '../../core/base/command/prompter.ts';
import { errnoOf, LatticeError, messageOf } from '../../core/base/errors/index.ts';
import type { Target } from './card.ts';
import {
  type BlockDevice,
  chooseTarget,
  confirmationOf,
  describeDevice,
  LSBLK_ARGS,
  parseLsblk,
  refusalOf,
  type TargetLimits,
} from './target/block-devices.ts';

export interface Choice extends Target {
  description: string;
  /** The text that the user must type; undefined for a new file. */
  confirmation: string | undefined;
  /** Undefined for a file. */
  sizeBytes: number | undefined;
}

export async function candidates(limits: TargetLimits): Promise<string> {
  const fit = (await listDevices()).filter((device) => refusalOf(device, limits) === undefined);
  return fit.length === 0 ? 'no card found' : fit.map(describeDevice).join('; ');
}

async function listDevices(): Promise<BlockDevice[]> {
  try {
    return parseLsblk((await promisify(execFile)('lsblk', LSBLK_ARGS)).stdout);
  } catch (cause) {
    const reason = errnoOf(cause) === 'ENOENT' ? 'lsblk is not installed' : `lsblk failed (${messageOf(cause).trim()})`;
    const advice = 'Install util-linux 2.33 or newer, or flash to a file and write that to the card with another tool';
    throw new LatticeError('USAGE', `Cannot list disks: ${reason}. ${advice}.`, { cause });
  }
}

/** Inspects a target. Throws REFUSED_FOR_SAFETY if it must not be written. */
export async function choose(path: string, limits: TargetLimits): Promise<Choice> {
  const stats = await stat(path).catch((error: unknown) => {
    if (errnoOf(error) === 'ENOENT' && !resolve(path).startsWith('/dev/')) return undefined;
    throw new LatticeError('REFUSED_FOR_SAFETY', `${messageOf(error)}.`, { cause: error });
  });
  if (stats === undefined || stats.isFile()) {
    const confirmation = stats === undefined ? undefined : 'yes';
    return { path, isDevice: false, description: path, confirmation, sizeBytes: undefined };
  }
  if (stats.isDirectory())
    throw new LatticeError('REFUSED_FOR_SAFETY', `${path} is a folder. For a mounted boot partition, omit the image.`);
  if (!stats.isBlockDevice()) throw new LatticeError('REFUSED_FOR_SAFETY', `${path} is neither a disk nor a file.`);
  const device = chooseTarget(await listDevices(), await realpath(path), limits);
  return {
    path: device.path,
    isDevice: true,
    description: describeDevice(device),
    confirmation: confirmationOf(device),
    sizeBytes: device.size ?? 0,
  };
}

/** Throws REFUSED_FOR_SAFETY when the image is larger than the device. */
export function checkRoom({ path, sizeBytes }: Choice, imageBytes: number): void {
  if (sizeBytes === undefined || sizeBytes >= imageBytes) return;
  const sizes = `${bytes(sizeBytes)}, and the image needs ${bytes(imageBytes)}`;
  throw new LatticeError('REFUSED_FOR_SAFETY', `${path} has ${sizes}.`);
}

/** Throws REFUSED_FOR_SAFETY when an image would be written over itself. */
export async function checkApart(imagePath: string, targetPath: string): Promise<void> {
  const [image, target] = await Promise.all([stat(imagePath), stat(targetPath).catch(() => undefined)]);
  if (image.dev !== target?.dev || image.ino !== target.ino) return;
  throw new LatticeError('REFUSED_FOR_SAFETY', `${targetPath} is the image itself; choose another file.`);
}

/**
 * Asks for confirmation, then inspects the target again, since the card may have been swapped during the prompt. `yes` applies
 * only to plain files. Rejects with REFUSED_FOR_SAFETY.
 */
export async function confirmed(path: string, limits: TargetLimits, yes: boolean, prompter: Prompter): Promise<Choice> {
  const asked = await choose(path, limits);
  await confirm(asked, yes, prompter);
  const found = await choose(path, limits);
  if (found.description === asked.description && found.confirmation === asked.confirmation) return found;
  throw new LatticeError(
    'REFUSED_FOR_SAFETY',
    `${path} has changed and is now ${found.description}. Nothing was written.`,
  );
}

async function confirm(choice: Choice, yes: boolean, prompter: Prompter): Promise<void> {
  const { confirmation, description, isDevice } = choice;
  if (confirmation === undefined || (yes && !isDevice)) return;
  const answer = await prompter.ask(`All data on ${description} will be erased. Type "${confirmation}" to continue: `);
  if (answer === confirmation) return;
  const hint = isDevice ? '' : ' --yes overwrites a file without asking.';
  throw new LatticeError(
    'REFUSED_FOR_SAFETY',
    `"${answer}" does not match "${confirmation}"; nothing was written.${hint}`,
  );
}
