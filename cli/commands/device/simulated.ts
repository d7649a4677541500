import { forgetDevice } from '../../../core/accounts/index.ts';
import { LatticeError } from '../../../core/errors/index.ts';
import { DEVICES } from '../../../core/operations/devices.ts';
import { EDITS } from '../../../core/operations/edits.ts';
import { DIALECTS } from '../../../device-sim/index.ts';
import { AccountAdmin, type AccountOptions, confirmRemoval } from '../../clients/account-admin.ts';
import { followEdit } from '../../clients/edits.ts';
import { callSite } from '../../clients/gateway-api.ts';
import { devicesOf } from './list.ts';
import type { Audited } from './lock-out.ts';

const RUNNING_MS = 60_000;
/** The most devices that one deletion takes. */
const DELETE_MAX = 1_000;

/** Unlike `device remove NAME`, this revokes no password, so that the simulator can use the names again. */
export function removeSimulated(
  options: AccountOptions & { yes: boolean; deleteHistory: boolean },
  audited: Audited,
): Promise<number> {
  return AccountAdmin.run(options, async (admin) => {
    const { site } = admin;
    const found = (await devicesOf(admin)).filter(({ simulated }) => simulated);
    const devices = found.map(({ device }) => device);
    if (devices.length === 0) return { json: { site, devices }, text: 'There are no simulated devices.' };
    // A running device would come back with its next reading, but without its mark.
    if (
      found.some(
        ({ availability, lastSeenMs = 0 }) => availability === 'online' && Date.now() - lastSeenMs < RUNNING_MS,
      )
    )
      throw new LatticeError('REFUSED_FOR_SAFETY', 'Simulated devices are online; stop the simulator first.');
    if (!options.yes) process.stderr.write(`Simulated devices: ${devices.join(', ')}\n`);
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
      for (const note of notes) process.stderr.write(`${note}\n`);
      if (id && (await followEdit(options, id)).state !== 'done') history = 'is being deleted; see lattice data edits';
    }
    await audited(
      options.data,
      { act: DEVICES.remove.audit, details: { site, simulated: devices.length } },
      async () => {
        for (const { device, input } of found) {
          const will = DIALECTS[input as keyof typeof DIALECTS]?.topics(device).availability;
          if (will !== undefined) await admin.publish(will, '', true);
          await forgetDevice(admin, device);
        }
      },
    );
    return {
      json: { site, devices },
      text: `Removed ${devices.length} simulated devices. Their history ${history}.`,
    };
  });
}
