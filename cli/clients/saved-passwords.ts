import { io } from '../../core/command/io.ts';
import { loadEndpoints, saveEndpoints, updateBuiltInUser } from '../../core/local-mesh/index.ts';
import { type BuiltInChange, shareBuiltInUser } from '../../gateway/admin/built-in-users.ts';
import { isContext } from './contexts.ts';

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
      `Warning: ${id} did not save the new password for commands on its machine; repeat this command when it is online.\n`,
    );
  }
}
