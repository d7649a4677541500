import { setTimeout as sleep } from 'node:timers/promises';
import { codeOf } from '../../core/errors/index.ts';
import { callGateways, type Input } from '../../core/gateway-client/index.ts';
import { loadEndpoints, saveEndpoints, updateBuiltInUser } from '../../core/local-mesh/index.ts';
import { ADMIN } from '../../gateway/admin/operations.ts';
import { isContext } from './contexts.ts';

const RETRY_DELAYS_MS = [0, 500, 2_000];

/** Applies a user change to the passwords that commands log in with: in this folder and, for built-in users, on every node. */
export async function updateSavedPasswords(
  dataDir: string,
  username: string,
  change: Parameters<typeof updateBuiltInUser>[2],
): Promise<void> {
  await updateBuiltInUser(dataDir, username, change);
  const account = loadEndpoints(dataDir);
  if (isContext(dataDir) && account.username === username && change.password !== undefined) {
    account.password = change.password;
    await saveEndpoints(dataDir, account);
  }
  if (username !== 'operator' && username !== 'reader') return;
  // Gateways with pid 0 run on other machines, so the change is sent to them over HTTP.
  const body = { username, change } as Input<typeof ADMIN.builtInUser, 'body'>;
  for (const at of account.gateways.filter(({ pid }) => pid === 0)) {
    let fault: string | undefined;
    for (const delayMs of RETRY_DELAYS_MS) {
      await sleep(delayMs);
      fault = await callGateways(account, ADMIN.builtInUser, { at, body }).then(() => undefined, codeOf);
      // Retries these two errors: the new password may not have reached the gateway yet, and its arrival closes connections.
      if (fault !== 'AUTH_FAILED' && fault !== 'UNREACHABLE') break;
    }
    if (fault !== undefined && change.password !== undefined) {
      process.stderr.write(
        `Warning: ${at.id} did not save the new password for commands on its machine; repeat this command when it is online.\n`,
      );
    }
  }
}
