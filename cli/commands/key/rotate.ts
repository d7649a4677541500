import { resolve } from 'node:path';
import { io } from '../../../core/base/command/io.ts';
import { EXIT } from '../../../core/base/errors/index.ts';
import { callGateways } from '../../../core/clients/gateway-client/index.ts';
import { ADMIN } from '../../../core/operations/admin.ts';
import { BACKUPS } from '../../../core/operations/backups.ts';
import { GATEWAY } from '../../../core/operations/gateway.ts';
import { loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import { awaitHolders, keyHolders } from '../../clients/key-holders.ts';
import { type MeshOptions, printJson } from '../../clients/site.ts';
import { hasSiteKey } from '../../offline/accounts/fallback.ts';
import { summaryLines } from './status.ts';

const HUB_NOTE =
  'Links between sites and their hub keep working, and still rely on the old key. After a theft, renew each: lattice hub invite NAME --replace';
const SHEET_NOTE = 'The recovery key of backups has changed. Print the new one: lattice backups --sheet';
const BACKUP_NOTE = 'Backups to the remote are paused. To continue them: lattice backups --new-key';

export function rotateKey(options: MeshOptions & { grace: number }): Promise<number> {
  return changeKeys(options, ADMIN.rotateKey, { graceMs: options.grace });
}

export function endGrace(options: MeshOptions): Promise<number> {
  return changeKeys(options, ADMIN.endGrace);
}

/** Exit code 1 if a node that was online has not applied the change in time. */
async function changeKeys(
  { data, json }: MeshOptions,
  op: typeof ADMIN.rotateKey | typeof ADMIN.endGrace,
  body?: { graceMs: number },
): Promise<number> {
  const endpoints = loadEndpoints(resolve(data));
  const online = (await keyHolders(endpoints)).filter(({ keyState }) => keyState !== undefined);
  const status = await callGateways(endpoints, GATEWAY.status).catch(() => undefined);
  const backups =
    status && op === ADMIN.rotateKey ? await callGateways(endpoints, BACKUPS.get).catch(() => undefined) : undefined;
  // Unlike a removal, a rotation is not safe to repeat, so a gateway's failure does not lead to the local path.
  const summary =
    status === undefined && hasSiteKey(data)
      ? await (await import('../../offline/accounts/revoke.ts')).changeKeys(data, op.audit, body)
      : await callGateways(endpoints, op, body && { body });
  const { pending: names, isLate } = await awaitHolders(endpoints, online, summary.keyState);
  if (json) printJson({ ...summary, pending: names });
  else {
    const waiting = names.length === 0 ? [] : [`Not applied yet on ${names.join(', ')}; each catches up when it runs.`];
    const next = '`lattice key status` lists the devices that are still on old credentials.';
    const hub = status?.sites || status?.uplink ? [HUB_NOTE] : [];
    const ended = op === ADMIN.rotateKey ? ['Any open tokens, invitations and board links no longer work.'] : [];
    const paused = backups ? [backups.remote ? BACKUP_NOTE : SHEET_NOTE] : [];
    io().stdout.write(`${[...summaryLines(summary), ...waiting, ...hub, ...paused, ...ended, next].join('\n')}\n`);
  }
  return isLate ? EXIT.failed : EXIT.ok;
}
