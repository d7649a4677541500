import { setTimeout as sleep } from 'node:timers/promises';
import type { MqttClient } from 'mqtt';
import { AccountDirectory, accountTopic, changedRecord } from '../../core/auth/index.ts';
import { codeOf } from '../../core/base/errors/index.ts';
import { callGateways, type Input } from '../../core/clients/gateway-client/index.ts';
import { ADMIN } from '../../core/operations/admin.ts';
import { applyAccountMessage, readRetainedOnce, writeAccounts } from '../../core/site/accounts/index.ts';
import {
  BUILT_IN_USERS,
  type BuiltInUsers,
  type Endpoints,
  type updateBuiltInUser,
} from '../../core/site/local-mesh/index.ts';
import { withoutIgnoredGrants } from '../../migrations/accounts.ts';

const RETRY_DELAYS_MS = [0, 500, 2_000];

/*
 * A built-in user's password is both in secrets.json and in an account record. A change saves it in the file first, dated just after the
 * present record, and then writes the record. After a crash between the two, publishBuiltInUsers completes the change.
 */

export type BuiltInChange = Parameters<typeof updateBuiltInUser>[2];

/**
 * Sends a change to the built-in user `operator` or `reader` to the other nodes, whose CLI commands log in as these users with locally
 * saved credentials. Returns the ids of the gateways that could not be updated.
 */
export async function shareBuiltInUser(account: Endpoints, username: string, change: BuiltInChange): Promise<string[]> {
  if (username !== 'operator' && username !== 'reader') return [];
  const body = { username, change } as Input<typeof ADMIN.builtInUser, 'body'>;
  const missed: string[] = [];
  // Gateways with pid 0 run on other machines.
  for (const at of account.gateways.filter(({ pid }) => pid === 0)) {
    let fault: string | undefined;
    for (const delayMs of RETRY_DELAYS_MS) {
      await sleep(delayMs);
      fault = await callGateways(account, ADMIN.builtInUser, { at, body }).then(() => undefined, codeOf);
      // Retries these two errors: the new password may not have reached the gateway yet, and its arrival closes connections.
      if (fault !== 'AUTH_FAILED' && fault !== 'UNREACHABLE') break;
    }
    if (fault !== undefined) missed.push(at.id);
  }
  return missed;
}

/** Writes the account record of each user whose saved password is newer. It keeps the ACL, and a removal of `reader`. */
export async function publishBuiltInUsers(
  clients: readonly MqttClient[],
  site: { site: string; siteKey: string },
  users: BuiltInUsers,
): Promise<void> {
  const directory = new AccountDirectory([]);
  const topics = BUILT_IN_USERS.map((name) => accountTopic(site.site, name));
  for (const retained of await Promise.all(clients.map((client) => readRetainedOnce(client, topics))))
    for (const message of retained) applyAccountMessage({ ...site, directory }, ...message);
  for (const role of BUILT_IN_USERS) {
    const { passwordHash, updatedMs = 0, isRemoved } = users[role] ?? {};
    const record = directory.records.get(role);
    if (isRemoved || (record?.isRemoved && role === 'reader') || updatedMs <= directory.updatedMs(role)) continue;
    const basis = record && withoutIgnoredGrants(record, updatedMs);
    const changed = changedRecord(role, basis, { role, passwordHash, updatedMs, isRemoved: false });
    await writeAccounts(clients, site, [[role, changed]]);
  }
}
