import { io } from '../../../core/base/command/io.ts';
import { printResult } from '../../../core/base/command/output.ts';
import { DEVICES } from '../../../core/operations/devices.ts';
import { EDITS } from '../../../core/operations/edits.ts';
import { confirmRemoval, followEdit } from '../../clients/edits.ts';
import { callSite } from '../../clients/gateway-api.ts';
import type { MeshOptions } from '../../clients/site.ts';

/** The most devices that one deletion takes. */
const DELETE_MAX = 1_000;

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
  let history = options.deleteHistory ? 'is deleted' : 'stays in the store';
  for (let at = 0; options.deleteHistory && at < devices.length; at += DELETE_MAX) {
    const { id, notes } = await callSite(options, EDITS.delete, {
      body: { device: devices.slice(at, at + DELETE_MAX) },
    });
    for (const note of notes) io().stderr.write(`${note}\n`);
    if (id && (await followEdit(options, id)).state !== 'done') history = 'is being deleted; see lattice data edits';
  }
  const json = await callSite(options, DEVICES.removeSimulated, { body: {} });
  const kept = json.running ? ` Kept ${json.running} that are still running.` : '';
  const noun = json.devices.length === 1 ? 'device. Its' : 'devices. Their';
  return printResult(options.json, json, `Removed ${json.devices.length} simulated ${noun} history ${history}.${kept}`);
}
