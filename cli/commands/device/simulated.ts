import { io } from '../../../core/base/command/io.ts';
import { printResult } from '../../../core/base/command/output.ts';
import { DEVICES } from '../../../core/operations/devices.ts';
import { EDITS } from '../../../core/operations/edits.ts';
import { confirmRemoval, followEdit } from '../../clients/edits.ts';
import { callSite } from '../../clients/gateway-api.ts';
import type { MeshOptions } from '../../clients/site.ts';

/** The most devices that one deletion takes. */
const DELETE_MAX = 1_000;

/** Deletes the devices' readings, all of them unless `from` is given. Returns the end of a sentence that starts with "Their history". */
export async function deleteHistory(options: { data: string }, devices: string[], from?: string): Promise<string> {
  let outcome = 'is deleted';
  for (let at = 0; at < devices.length; at += DELETE_MAX) {
    const { id, notes } = await callSite(options, EDITS.delete, {
      body: { device: devices.slice(at, at + DELETE_MAX), from },
    });
    for (const note of notes) io().stderr.write(`${note}\n`);
    if (id && (await followEdit(options, id)).state !== 'done') outcome = 'is being deleted; see lattice data edits';
  }
  return outcome;
}

export async function removeSimulated(
  options: MeshOptions & { yes: boolean; deleteHistory: boolean },
): Promise<number> {
  const found = await callSite(options, DEVICES.removeSimulated, { body: { dryRun: true } });
  const { devices } = found;
  if (devices.length === 0) return printResult(options.json, found, 'There are no simulated devices.');
  if (!options.yes) io().stderr.write(`Simulated devices: ${devices.join(', ')}\n`);
  await confirmRemoval(
    `The simulated fleet (${devices.length})${options.deleteHistory ? ' with its history' : ''}`,
    options.yes,
  );
  // Deletes first, so that the command can be repeated if this fails.
  const history = options.deleteHistory ? await deleteHistory(options, devices) : 'stays in the store';
  const json = await callSite(options, DEVICES.removeSimulated, { body: {} });
  const kept = json.running ? ` Kept ${json.running} that are still running.` : '';
  const noun = json.devices.length === 1 ? 'device. Its' : 'devices. Their';
  return printResult(options.json, json, `Removed ${json.devices.length} simulated ${noun} history ${history}.${kept}`);
}
