import { resolve } from 'node:path';
import { bytes, duration, oneLine, printResult } from '../../../core/base/command/output.ts';
import { readPassword } from '../../../core/base/command/prompter.ts';
import { EXIT, LatticeError } from '../../../core/base/errors/index.ts';
import { callGateways } from '../../../core/clients/gateway-client/index.ts';
import { isRemoteAddress, parseAddress } from '../../../core/operations/backup-remote.ts';
import { BACKUPS, type BackupsChange, type BackupsView, type RecoverySheet } from '../../../core/operations/backups.ts';
import { isContext } from '../../../core/site/local-mesh/contexts.ts';
import { loadEndpoints } from '../../../core/site/local-mesh/index.ts';

/** Shows the backup schedule, after any change. Without a change, exits with 1 if backups are failing or overdue. */
export async function backups(
  options: Omit<BackupsChange, 'remote'> & {
    data: string;
    json: boolean;
    node?: string;
    remote?: string;
    sheet?: boolean;
  },
): Promise<number> {
  const { schedule, keep, kind, resume, newKey, ack, declineCopy, node } = options;
  const endpoints = loadEndpoints(resolve(options.data));
  if (options.sheet)
    return printResult(options.json, await callGateways(endpoints, BACKUPS.sheet, { body: {} }), sheetText);
  const isLocal = !isContext(options.data) && node === undefined;
  const at = endpoints.gateways.find(({ id, pid }) =>
    isLocal ? pid !== 0 : id === node?.replace(/^node-/, 'gateway-'),
  );
  let { folder } = options;
  if (node !== undefined && (at === undefined || (folder ?? options.remote ?? resume) === undefined))
    throw new LatticeError(
      'USAGE',
      `--node needs --folder, --remote or --resume, and one of ${endpoints.gateways.map(({ id }) => id).join(', ')}.`,
    );
  if (isRemoteAddress(folder ?? '')) throw new LatticeError('USAGE', "Give a server's address with --remote.");
  if (folder !== undefined && isLocal && at !== undefined) {
    folder = resolve(folder);
    await (await import('../../offline/backup/site-owner.ts')).prepareFolder(options.data, folder);
  }
  const remote =
    options.remote === undefined ? undefined : { ...parseAddress(options.remote), password: await readPassword() };
  const body = { schedule, folder, keep, kind, remote, resume, newKey, ack, declineCopy };
  const isChange = Object.values(body).some((value) => value !== undefined);
  const view = isChange
    ? await callGateways(endpoints, BACKUPS.set, { body, ...(at && { at }) })
    : await callGateways(endpoints, BACKUPS.get);
  printResult(options.json, view, backupsText);
  return view.problem === undefined || isChange ? EXIT.ok : EXIT.failed;
}

function sheetText({ site, address, password, recoveryKey, otherKeys = [], steps }: RecoverySheet): string {
  return `Recovery sheet of the Lattice site ${site}

${address ? `Address       ${address}\nPassword      ${password}\n` : ''}Recovery key  ${recoveryKey}${otherKeys.map((key) => `\nEarlier key   ${key}`).join('')}

${steps.map((step, at) => `${at + 1}. ${step}`).join('\n')}

Print this, and keep it safe in another building. With a backup, it gives full access to the site, and a restore needs it.`;
}

export function backupsText({ backups, problem, progress, ...view }: BackupsView): string {
  if (backups === undefined)
    return problem ?? 'No backups are scheduled. Start with: lattice backups --schedule daily --folder DIR';
  const { schedule, timeZone, folder, gateway, host, keep, last, dueMs } = backups;
  const time = (ms: number): string => new Date(ms).toLocaleString('sv', { timeZone });
  return [
    `Schedule  ${schedule} (${timeZone}), keeping ${keep}`,
    `Kind      ${view.kind ?? 'files'}`,
    `${view.remote ? 'Remote' : 'Folder'}    ${folder} ${view.remote ? 'from' : 'on'} ${gateway} (${host})`,
    `Last      ${last === undefined ? 'none yet' : `${time(last.atMs)}  ${last.file} (${bytes(last.bytes)})`}`,
    ...(schedule === 'off' || view.isPaused ? [] : [`Next      ${dueMs <= Date.now() ? 'now' : time(dueMs)}`]),
    ...(problem === undefined ? [] : [`Problem   ${oneLine(problem, 600)}`]),
    ...(backups.error && problem?.includes(backups.error) === false
      ? [`Details   ${oneLine(backups.error, 600)}`]
      : []),
    progress &&
      `Running   ${Math.round(100 * (progress.share ?? 0))}%${progress.leftMs ? `, about ${duration(progress.leftMs)} left` : ''}`,
    ...(last?.warnings ?? []).map((warning) => `Warning   ${oneLine(warning, 600)}`),
    last?.isOffDisk === false &&
      'The last backup is on the same disk as the site, or in memory, and would be lost with it.',
    view.needsSheet && 'Print the recovery sheet now, since a restore needs it: lattice backups --sheet',
    view.hasDamage && 'To acknowledge the damaged or vanished snapshots: lattice backups --ack',
    view.lacksRoom && 'The last snapshot was skipped, since it does not fit in its share of the disk.',
    view.asksForCopy &&
      'The site has no recent copy off its disk. Choose one with --folder or --remote, or add --decline-copy.',
    view.suggestsSnapshots && 'Snapshots would be faster and smaller. To change: lattice backups --kind snapshots',
  ]
    .filter(Boolean)
    .join('\n');
}
