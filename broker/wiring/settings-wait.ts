import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { delay, waitAtMost } from '../../core/base/time/index.ts';
import { filterMatches } from '../../core/protocol/index.ts';
import { accountFilters } from '../../core/site/accounts/index.ts';
import type { LinkFederation } from '../federation/index.ts';
import type { BrokerContext } from './part.ts';

const WAIT_MS = 10_000;
const BACKLOG_MS_MAX = 30_000;
const RELINK_MS = 3_000;
const POLL_MS = 20;
const RETRY_MS = 60_000;

/**
 * Wraps `listen` so that it waits until the running peers have sent the site's settings (accounts and input rules). Otherwise a broker that
 * is new or was down would accept revoked logins, and acknowledge messages that it has no rule to store. After WAIT_MS, the broker uses the
 * settings that it has. If it has none, the wrapper resolves so that startup can continue, and waits in the background.
 *
 * The broker also waits for those peers' backlogs and retained messages, so that no client gets an outdated retained message. Call this
 * before the links start.
 */
export function afterSettings(
  context: BrokerContext,
  federation: LinkFederation,
  listen: () => Promise<void>,
): () => Promise<void> {
  const { config, site, store, clock, log, stopped, sitePeers } = context;
  if (sitePeers === undefined) return listen;
  const filters = [...accountFilters(site), `lattice/v1/${site}/inputs/+`];
  const [fetched, done] = [new Map<string, () => Promise<void>>(), new AbortController()];
  // A broker that has just joined must wait for its peers to send the site's settings. A marker file records that it has none yet, so that
  // it still waits after a restart, when `isJournalNew` is false.
  const mark = join(config.dataDir, 'awaiting-settings');
  if (sitePeers.hasJoined && store.isJournalNew) writeFileSync(mark, '', { mode: 0o600, flush: true });
  const hasCopy = !existsSync(mark);
  federation.prefetchRetained?.({
    hasCopy,
    includes: (topic) => filters.some((filter) => filterMatches(filter, topic)),
    onFetched: (peer, mergeRest) => done.signal.aborted || fetched.set(peer, mergeRest),
    signal: done.signal,
  });
  const until = async (isReached: () => boolean, maxMs: number): Promise<boolean> => {
    const endMs = clock.monotonicMs() + maxMs;
    while (!isReached() && !stopped.aborted && clock.monotonicMs() < endMs) await delay(clock, POLL_MS, stopped);
    return isReached() || stopped.aborted;
  };
  // The settings also count as loaded if this broker has no peers, since there is then nobody to wait for.
  const isLoaded = (): boolean => hasCopy || fetched.size > 0 || federation.states().length === 0;
  const isLinked = (): boolean => [...fetched.keys()].every((peer) => federation.reachable().includes(peer));
  const catchUp = async (): Promise<void> => {
    const endMs = clock.monotonicMs() + BACKLOG_MS_MAX;
    while (!stopped.aborted && store.fault === undefined) {
      // Allow time for the links to return: they reconnect when this broker finds that its journal was restored from an old copy.
      const isPeerLost = !(await until(isLinked, RELINK_MS));
      const leftMs = Math.max(0, endMs - clock.monotonicMs());
      if (federation.reachable().length > 0 && !(await federation.caughtUp(config.id, leftMs)))
        return log.warn("accepting clients before the other brokers' backlogs have arrived");
      if (isPeerLost || isLinked())
        return void (await waitAtMost(clock, WAIT_MS, Promise.all([...fetched.values()].map((merge) => merge()))));
    }
  };
  const open = async (): Promise<void> => {
    while (!(await until(isLoaded, RETRY_MS)))
      for (const peer of federation.reachable()) federation.reconnect?.(peer, 'it has not sent the settings');
    if (fetched.size > 0) await catchUp();
    done.abort();
    fetched.clear();
    if (stopped.aborted) return;
    rmSync(mark, { force: true });
    await listen();
  };
  return async () => {
    await until(() => isLoaded() && sitePeers.online.every((peer) => fetched.has(peer)), WAIT_MS);
    if (isLoaded()) return open();
    log.warn({ code: 'SETTINGS_NOT_LOADED' }, "accepting no clients until another broker has sent the site's accounts");
    open().catch((error: unknown) => log.error({ err: error }, 'failed to listen'));
  };
}
