import { resolve } from 'node:path';
import { EDITS, type MergeRequest } from '../../../core/operations/edits.ts';
import { assertName } from '../../../core/site/accounts/index.ts';
import { loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import { type EditOptions, runEdit } from '../../clients/edits.ts';
import { callSite } from '../../clients/gateway-api.ts';

function paramsOf({ data }: EditOptions, device: string, to: string): { site: string; device: string } {
  for (const name of [device, to]) assertName(name);
  return { site: loadEndpoints(resolve(data)).site, device };
}

/** Does not ask, since another rename undoes it. */
export function deviceRename(old: string, to: string, options: EditOptions): Promise<number> {
  const params = paramsOf(options, old, to);
  return runEdit(
    { ...options, yes: true },
    (dryRun) => callSite(options, EDITS.rename, { params, body: { to, dryRun } }),
    {
      preview: () => `${old} becomes ${to}, with its history, settings and rules.`,
      done: `Renamed ${old} to ${to}.`,
    },
  );
}

export function deviceMerge(
  old: string,
  to: string,
  options: EditOptions & Pick<MergeRequest, 'keep' | 'interleave'>,
): Promise<number> {
  const params = paramsOf(options, old, to);
  const body = { to, keep: options.keep, interleave: options.interleave };
  return runEdit(options, (dryRun) => callSite(options, EDITS.merge, { params, body: { ...body, dryRun } }), {
    preview: ({ device }) =>
      `${to} replaces ${old}. Both histories, and new readings, will be under the name ${device}.`,
    done: `Merged ${old} and ${to}.`,
  });
}
