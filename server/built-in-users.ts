import { isDeepStrictEqual } from 'node:util';
import { systemClock } from '../core/base/time/index.ts';
import { brokerUrlsOf, type Endpoints, loadEndpoints, saveEndpoints, tlsOf } from '../core/site/local-mesh/index.ts';
import type { NodeKeys } from './keys.ts';
import { type NodeSetup, siteLayout } from './plan.ts';

/** A command that has saved a password gets this long to write the account record itself. */
const SETTLE_MS = 3_000;

/**
 * Returns a task that puts the passwords of secrets.json in force, in the account records and then in mesh.json. It completes a change
 * that a crash interrupted, or that this node missed while it was offline.
 */
export function builtInUsersTask(node: {
  setup: NodeSetup;
  keys: NodeKeys;
  endpoints(): Endpoints;
}): () => Promise<void> {
  let seen: { stamps: unknown[]; atMs: number; isDone?: true } | undefined;
  return async () => {
    const { setup, keys } = node;
    const { operator, reader } = keys.current;
    const stamps = [operator?.updatedMs, reader?.updatedMs, reader?.isRemoved];
    if (!seen || !isDeepStrictEqual(stamps, seen.stamps)) seen = { stamps, atMs: systemClock.monotonicMs() };
    if (seen.isDone || !stamps.some(Boolean) || systemClock.monotonicMs() - seen.atMs < SETTLE_MS) return;
    const { withBrokers } = await import('../gateway/admin/accounts.ts');
    const { publishBuiltInUsers } = await import('../gateway/admin/built-in-users.ts');
    const layout = siteLayout(setup);
    const site = { site: layout.site, siteKey: setup.secrets.siteKey };
    const access = { ...site, accounts: [], brokers: brokerUrlsOf(layout), tls: tlsOf(layout, setup.dataDir) };
    await withBrokers(access, (clients) => publishBuiltInUsers(clients, site, { operator, reader }));
    const [saved, endpoints] = [loadEndpoints(setup.dataDir), node.endpoints()];
    // Writes only a change, since the disk may be full.
    if (saved.password !== endpoints.password || saved.reader?.password !== endpoints.reader?.password)
      await saveEndpoints(setup.dataDir, endpoints);
    seen.isDone = true;
  };
}
