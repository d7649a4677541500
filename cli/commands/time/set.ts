import { resolve } from 'node:path';
import { z } from 'zod';
import { io } from '../../../core/base/command/io.ts';
import { EXIT, LatticeError } from '../../../core/base/errors/index.ts';
import { GATEWAY } from '../../../core/operations/gateway.ts';
import { masterOf, type TimeTarget, timeTargetSchema } from '../../../core/protocol/index.ts';
import { loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import { callSite } from '../../clients/gateway-api.ts';
import { sampleClocks } from '../../clients/mesh-clocks.ts';
import { DEPS, printJson } from '../../clients/site.ts';

export interface SetTimeOptions {
  data: string;
  /** `reference`, `wall`, or an ISO 8601 timestamp with a time zone. */
  to: string;
  /** Confirms that mesh time may go backwards. */
  yes: boolean;
  json: boolean;
}

/**
 * Sets mesh time at the time master. Throws USAGE, REFUSED_FOR_SAFETY without --yes, COORDINATION_UNAVAILABLE without a master,
 * TIME_NO_REFERENCE and TIME_NOT_MASTER.
 */
export async function setTime(options: SetTimeOptions): Promise<number> {
  const to = timeTarget(options.to);
  if (!options.yes) {
    const what = 'Mesh time may go backwards and reorder timestamps; confirm with --yes.';
    throw new LatticeError('REFUSED_FOR_SAFETY', what);
  }
  const endpoints = loadEndpoints(resolve(options.data));
  const master = masterOf(await sampleClocks(endpoints, DEPS.clock));
  const at = endpoints.gateways.find(({ id }) => id === master?.id);
  if (at === undefined) throw new LatticeError('COORDINATION_UNAVAILABLE', 'No time master is reachable.');
  const clock = await callSite(options, GATEWAY.setTime, { at, body: { to } });
  if (options.json) printJson({ master: at.id, ...clock });
  else io().stdout.write(`${at.id} has set mesh time to ${new Date(clock.ms).toISOString()}.\n`);
  return EXIT.ok;
}

/** Throws USAGE. A timestamp without a time zone is ambiguous, so it is refused. */
export function timeTarget(text: string): TimeTarget {
  const isMoment = z.iso.datetime({ offset: true }).safeParse(text).success;
  const { data } = timeTargetSchema.safeParse({ to: isMoment ? Date.parse(text) : text });
  if (data !== undefined) return data.to;
  const forms = 'reference, wall, or a timestamp from 2000 on with a time zone, such as 2030-01-31T12:00:00Z';
  throw new LatticeError('USAGE', `Invalid time "${text}": --to takes ${forms}.`);
}
