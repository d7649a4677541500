import { isUtf8 } from 'node:buffer';
import { systemClock } from '../../../core/base/time/index.ts';
import { printWarning } from '../../../core/inputs/data-files/index.ts';
import { explainMessage } from '../../../core/inputs/index.ts';
import { deviceIds, type ImitatedMessage, type Scenario } from '../../../device-sim/index.ts';
import { addedRules } from '../../clients/inputs.ts';
import { siteDecoding } from '../../offline/data-folder/decoding.ts';
import { markSimulated } from './site-devices.ts';

const isBinary = (payload: Buffer): boolean => !isUtf8(payload) || /[^\P{Cc}\s]/u.test(payload.toString());

/**
 * Marks a fleet that imitates its own firmware as simulated, once its first message shows how the site reads it. Only the fleet's own
 * names are marked, since any other may be a real device's.
 */
export async function markImitation(data: string, { fleets, site }: Scenario, first: ImitatedMessage): Promise<void> {
  const { device, topic } = first;
  const decoding = await siteDecoding(data, undefined, await addedRules(data));
  if (decoding.site !== site) return;
  const payload = Buffer.from(first.payloadBase64, 'base64');
  const message = { topic, payload, account: '', receivedMs: Math.round(systemClock.wallMs()) };
  const { input, devices, outcome } = explainMessage(message, decoding);
  const fleet = fleets.find((each) => deviceIds(each).includes(device)) as Scenario['fleets'][number];
  const stored = devices[0]?.device;
  const why = isBinary(payload)
    ? 'it cannot read a binary payload'
    : '`lattice decode` says why, and `lattice input add` adds a rule';
  if (outcome !== 'accepted' || input === undefined || stored === undefined)
    printWarning(`the site stores nothing from ${topic}; ${why}.`);
  else if (stored === device) await markSimulated(data, fleet, input.replace(/^rule .*/, 'rule'));
  else printWarning(`the site stores ${device} as ${stored}, which is not marked as simulated, and gets no --history.`);
}
