import { resolve } from 'node:path';
import { bytes, oneLine, printResult } from '../../../core/command/output.ts';
import { EXIT, LatticeError } from '../../../core/errors/index.ts';
import { makePrivateDirectory, serviceOwnerOf } from '../../../core/files/index.ts';
import { callGateways } from '../../../core/gateway-client/index.ts';
import { loadEndpoints } from '../../../core/local-mesh/index.ts';
import { BACKUPS, type BackupsChange, type BackupsView } from '../../../core/operations/backups.ts';
import { isContext } from '../../clients/contexts.ts';

/** Shows the backup schedule, after any change. Without a change, exits with 1 if backups are failing or overdue. */
export async function backups(
  options: BackupsChange & { data: string; json: boolean; node?: string },
): Promise<number> {
  const { schedule, keep, node } = options;
  const endpoints = loadEndpoints(resolve(options.data));
  const isLocal = !isContext(options.data) && node === undefined;
  const at = endpoints.gateways.find(({ id, pid }) =>
    isLocal ? pid !== 0 : id === node?.replace(/^node-/, 'gateway-'),
  );
  let { folder } = options;
  if (node !== undefined && (at === undefined || folder === undefined))
    throw new LatticeError(
      'USAGE',
      `--node needs --folder, and one of ${endpoints.gateways.map(({ id }) => id).join(', ')}.`,
    );
  if (folder !== undefined && isLocal && at !== undefined) {
    folder = resolve(folder);
    // The gateway reports what is wrong with a folder that cannot be created.
    await makePrivateDirectory(folder, serviceOwnerOf(options.data)).catch(() => {});
  }
  const isChange = (schedule ?? folder ?? keep) !== undefined;
  const view = isChange
    ? await callGateways(endpoints, BACKUPS.set, { body: { schedule, folder, keep }, ...(at && { at }) })
    : await callGateways(endpoints, BACKUPS.get);
  printResult(options.json, view, textOf);
  return view.problem === undefined || isChange ? EXIT.ok : EXIT.failed;
}

function textOf({ backups, problem }: BackupsView): string {
  if (backups === undefined)
    return 'No backups are scheduled. Start with: lattice backups --schedule daily --folder DIR';
  const { schedule, timeZone, folder, gateway, host, keep, last, dueMs } = backups;
  const time = (ms: number): string => new Date(ms).toLocaleString('sv', { timeZone });
  return [
    `Schedule  ${schedule} (${timeZone}), keeping ${keep}`,
    `Folder    ${folder} on ${gateway} (${host})`,
    `Last      ${last === undefined ? 'none yet' : `${time(last.atMs)}  ${last.file} (${bytes(last.bytes)})`}`,
    ...(schedule === 'off' ? [] : [`Next      ${dueMs <= Date.now() ? 'now' : time(dueMs)}`]),
    ...(problem === undefined ? [] : [`Problem   ${oneLine(problem, 600)}`]),
  ].join('\n');
}
