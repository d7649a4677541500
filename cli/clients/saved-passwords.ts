import { setTimeout as sleep } from 'node:timers/promises';
import { gatewayRequest } from '../../core/gateway-client/index.ts';
import { loadEndpoints, saveEndpoints, updateBuiltInUser } from '../../core/local-mesh/index.ts';
import { isContext } from './contexts.ts';

const RETRY_DELAYS_MS = [0, 500, 2_000];
const TIMEOUT_MS = 3_000;

/** Commands log in with a saved password. Applies a user's change to this folder, and for built-in users to every node's. */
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
  // A part on another machine has no pid.
  for (const { id, http } of account.gateways.filter(({ pid }) => pid === 0)) {
    let status: number | undefined;
    for (const delayMs of RETRY_DELAYS_MS) {
      await sleep(delayMs);
      const request = { account, body: { username, change }, timeoutMs: TIMEOUT_MS };
      status = (await gatewayRequest(`${http}/v1/admin/built-in-users`, request).catch(() => undefined))?.status;
      // The new password may not have reached this gateway yet, and its arrival closes open connections.
      if (status !== 401 && status !== undefined) break;
    }
    if (status !== 200 && change.password !== undefined) {
      process.stderr.write(
        `Warning: ${id} did not save the new password for commands on its machine; repeat this command when it is online.\n`,
      );
    }
  }
}
