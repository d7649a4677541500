import { existsSync } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { createSigningKey, loadOrCreateSigningKey } from '../../core/auth/index.ts';
import { io } from '../../core/base/command/io.ts';
import { codeOf, LatticeError, messageOf } from '../../core/base/errors/index.ts';
import {
  makePrivateDirectory,
  readProtectedFile,
  removeIfThere,
  writeProtectedFile,
} from '../../core/base/files/index.ts';
import { systemClock } from '../../core/base/time/index.ts';
import { callGateways } from '../../core/clients/gateway-client/index.ts';
import { ADMIN } from '../../core/operations/admin.ts';
import { COORDINATION } from '../../core/operations/coordination.ts';
import { loadEndpoints, readSecrets } from '../../core/site/local-mesh/index.ts';
import { adminAccount } from '../../gateway/admin/accounts.ts';
import {
  type Act,
  type AuditLogOptions,
  auditedTransaction,
  enrolAuthor,
  revokeAuditAuthor,
} from '../../gateway/cluster/audit-log/index.ts';
import { openSite, PENDING_AUDIT_DIRECTORY, responds, type Site, UNAVAILABLE } from '../clients/site.ts';

/** These restore the login of `operator`. On a node, they therefore log in with the site key instead. */
const RECOVERY_ACTS: ReadonlySet<string> = new Set(['user.passwd', 'key.reset']);

/**
 * Audits an action that must work while the gateways are down, such as locking out a stolen device or draining a broker. The entry
 * comes first, and a second one if the action fails. Without a quorum, it waits in the data folder for flushDeferredAudit.
 */
export async function auditedOrDeferred<T>(
  data: string,
  act: Act,
  operation: (entry?: number) => Promise<T>,
): Promise<T> {
  // A mesh without gateways has no audit log.
  if (loadEndpoints(resolve(data)).gateways.length === 0) return operation();
  const siteKey = RECOVERY_ACTS.has(act.act) ? readSecrets(resolve(data))?.siteKey : undefined;
  const site = openSite({ data, json: false }, siteKey === undefined ? undefined : adminAccount(siteKey));
  let sequence: number;
  try {
    await assertAnyOnline(site);
    await flushDeferredAudit(site);
    sequence = await append(site, act);
  } catch (error) {
    if (!UNAVAILABLE.has(codeOf(error))) throw error;
    io().stderr.write(`The audit entry (${act.act}) is deferred until the gateways are back: ${messageOf(error)}\n`);
    const result = await operation();
    const performedMs = Math.round(systemClock.wallMs());
    const directory = join(site.dataDir, PENDING_AUDIT_DIRECTORY);
    try {
      await makePrivateDirectory(directory);
      await writeProtectedFile(
        join(directory, `${performedMs}-${process.pid}.json`),
        JSON.stringify({ ...act, details: { ...act.details, performedMs } }),
      );
    } catch (cause) {
      if (codeOf(cause) !== 'DISK_FULL') throw cause;
      io().stderr.write(
        'Warning: the command was carried out, but its audit entry is lost because the disk is full.\n',
      );
    }
    return result;
  }
  return auditFailureOf(site, act, sequence, operation);
}

/** Fails fast with UNREACHABLE if every gateway is down, so that a revocation does not wait for the coordinator's retries. */
async function assertAnyOnline({ target }: Site): Promise<void> {
  const asked = target.gateways.map(async (url) => (await responds(url)) || Promise.reject());
  await Promise.any(asked).catch(() => {
    throw new LatticeError('UNREACHABLE', 'No gateway responded.');
  });
}

/** Appends the deferred entries, oldest first and at least once each. */
export async function flushDeferredAudit(site: Site): Promise<void> {
  const directory = join(site.dataDir, PENDING_AUDIT_DIRECTORY);
  if (!existsSync(directory)) return;
  for (const name of (await readdir(directory)).filter((each) => each.endsWith('.json')).sort()) {
    await append(site, JSON.parse((await readProtectedFile(join(directory, name))).toString()));
    await removeIfThere(join(directory, name));
  }
}

/** Resolves with the entry's sequence number. */
async function append(site: Site, act: Act): Promise<number> {
  const options = await auditLogOf(site);
  const standing = await auditedTransaction(options, act);
  return standing.succeeded ? standing.entry.sequence : 0;
}

async function auditFailureOf<T>(
  site: Site,
  act: Act,
  sequence: number,
  operation: (entry: number) => Promise<T>,
): Promise<T> {
  try {
    return await operation(sequence);
  } catch (error) {
    const details = { sequence, code: codeOf(error), reason: messageOf(error) };
    // The user needs the original error, even if the audit write fails.
    await append(site, { act: `${act.act}.failed`, details }).catch(() => {});
    throw error;
  }
}

/** Revokes a gateway's or an operator's right to sign. Throws COORDINATION_REJECTED if there is no such author. */
export async function revokeAuthor(site: Site, name: string): Promise<number> {
  const options = await auditLogOf(site);
  const revoked = await revokeAuditAuthor(options, name);
  if (revoked.succeeded) return revoked.entry.sequence;
  throw new LatticeError('COORDINATION_REJECTED', `${name} is not an audit log author.`);
}

/** Opens the audit log, and enrolls the user's signing key using the local site key or, failing that, through a gateway. */
async function auditLogOf({ target, caller, coordinator, operator, dataDir }: Site): Promise<AuditLogOptions> {
  const key = existsSync(dataDir) ? await loadOrCreateSigningKey(join(dataDir, 'operator.key')) : createSigningKey();
  const log: AuditLogOptions = {
    clock: systemClock,
    author: { name: operator, key },
    group: {
      get: (key, options) => coordinator.get(key, options),
      // Posts to `ledger`, because the ordinary transaction route rejects writes to the audit log's keys.
      transaction: (body, options) => caller.call(COORDINATION.append, { body }, options),
    },
  };
  const siteKey = readSecrets(dataDir)?.siteKey;
  if (siteKey !== undefined) {
    await enrolAuthor(log, siteKey, log.author);
    return log;
  }
  const account = { ...target, gateways: target.gateways.map((http) => ({ http })) };
  const { name } = await callGateways(account, ADMIN.enrol, { body: { publicKey: key.publicKey } });
  return { ...log, author: { name, key } };
}
