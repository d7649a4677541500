import { io } from '../../core/command/io.ts';
import { callGateways } from '../../core/gateway-client/index.ts';
import {
  BUILT_IN_USERS,
  loadEndpoints,
  saveBuiltInUser,
  saveEndpoints,
  updateBuiltInUser,
} from '../../core/local-mesh/index.ts';
import { ADMIN } from '../../core/operations/admin.ts';
import { type BuiltInChange, shareBuiltInUser } from '../../gateway/admin/built-in-users.ts';
import { isContext } from './contexts.ts';

/** Saves a built-in user's next password on one node before the account changes, so that a crash cannot lose it. */
export async function savePasswordAhead(
  dataDir: string,
  username: string,
  change: { password: string; passwordHash: string; updatedMs: number },
): Promise<void> {
  if (!BUILT_IN_USERS.some((each) => each === username)) return;
  if (isContext(dataDir)) await callGateways(loadEndpoints(dataDir), ADMIN.builtInUser, { body: { username, change } });
  else await saveBuiltInUser(dataDir, username, change);
}

/** Applies a user change to the passwords that commands log in with: in this folder and, for built-in users, on every node. */
export async function updateSavedPasswords(dataDir: string, username: string, change: BuiltInChange): Promise<void> {
  await updateBuiltInUser(dataDir, username, change);
  const account = loadEndpoints(dataDir);
  if (isContext(dataDir) && account.username === username && change.password !== undefined) {
    account.password = change.password;
    await saveEndpoints(dataDir, account);
  }
  for (const id of await shareBuiltInUser(account, username, change)) {
    if (change.password === undefined) continue;
    io().stderr.write(
      `Warning: ${id} did not save the new password for commands on its machine. It gets it when it is online.\n`,
    );
  }
}
