import { io } from '../../core/command/io.ts';
import { count, oneLine } from '../../core/command/output.ts';
import { LatticeError } from '../../core/errors/index.ts';
import { DEVICES } from '../../core/operations/devices.ts';
import { callSite } from './gateway-api.ts';

const NAMED_MAX = 10;

/** The present names of the devices that a bulk change applies to. Shows their count. Throws ACCOUNT_NOT_FOUND if there is none. */
export async function selectedDevices(
  options: { data: string },
  where: readonly string[],
): Promise<{ site: string; devices: string[] }> {
  const { site, devices } = await callSite(options, DEVICES.matching, { query: { where } });
  const selector = oneLine(where.join(' '), 500);
  if (devices.length === 0) throw new LatticeError('ACCOUNT_NOT_FOUND', `No device matches ${selector}.`);
  const more = devices.length > NAMED_MAX ? ` and ${count(devices.length - NAMED_MAX)} more` : '';
  io().stderr.write(`${selector} matches ${count(devices.length)}: ${devices.slice(0, NAMED_MAX).join(', ')}${more}\n`);
  return { site, devices };
}
