import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { rolledBack, type UpdateState } from '../core/device/updates/machine.ts';
import { NODE_MAJOR } from './node-release.ts';

/*
 * Exits on a Node.js that is too old. An update replaces the shim but not Node.js, so a Pi may be sent a shim that it cannot run.
 *
 * This is the bundle's first module, and imports only code that runs on Node.js 24. As an OTA release, it rolls itself back in the
 * launcher's state file. Every launcher then starts the previous shim at once, which reports the reason to the rollout.
 */
if (Number.parseInt(process.versions.node, 10) < NODE_MAJOR) {
  const reason =
    `This shim needs Node.js ${NODE_MAJOR}, and the device has ${process.versions.node}. ` +
    'A new install line brings both to a Pi: run `lattice device add NAME --kind pi`.';
  console.error(reason);
  const slot = process.env['LATTICE_RELEASE'];
  if (slot !== undefined) {
    // If this throws, as on a full disk, the launcher counts the exits and rolls back by itself.
    const file = join(import.meta.dirname, '../state.json');
    const state: UpdateState = JSON.parse(readFileSync(file, 'utf8'));
    if (state.runs === slot) {
      writeFileSync(`${file}.new`, `${JSON.stringify(rolledBack(state, reason))}\n`, { flush: true });
      renameSync(`${file}.new`, file);
    }
  }
  process.exit(1);
}
