import { resolve } from 'node:path';
import { io } from '../../core/base/command/io.ts';
import { count, oneLine } from '../../core/base/command/output.ts';
import { LatticeError } from '../../core/base/errors/index.ts';
import { DEVICES } from '../../core/operations/devices.ts';
import { parseTerm } from '../../core/protocol/devices/selector.ts';
import { loadEndpoints } from '../../core/site/local-mesh/index.ts';
import { callSite } from './gateway-api.ts';

const NAMED_MAX = 10;

/** Like `selectedDevices`, for a command that also takes name patterns and sites. Throws USAGE. */
export async function selectedAmong(
  options: { data: string },
  where: string[],
  patterns: string[] = [],
  sites: string[] = [],
) {
  const own = loadEndpoints(resolve(options.data)).site;
  if (sites.some((site) => site !== own))
    throw new LatticeError('USAGE', `A selector knows only the devices of ${own}. Run the command at each site.`);
  if (patterns.length > 0 && where.map(parseTerm).some((term) => term?.key === 'name' && !term.isNegated))
    throw new LatticeError('USAGE', 'Give names either as patterns or with --where name=, not both.');
  const terms = [...patterns.map((pattern) => `name=${pattern}`), ...where];
  return { ...(await selectedDevices(options, terms)), terms };
}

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
