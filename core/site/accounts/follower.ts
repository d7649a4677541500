import { dirname, resolve } from 'node:path';
import querystring from 'node:querystring';
import type { MqttClient } from 'mqtt';
import { accountTopic, ownLogin } from '../../auth/index.ts';
import { type Clock, waitAtMost } from '../../base/time/index.ts';
import {
  BrokerConnector,
  type BrokerConnectorOptions,
  coarseKeepalive,
  type FailoverConnection,
} from '../../net/mqtt/index.ts';
import { meshTopic, parseMeshTopic } from '../../protocol/index.ts';
import { type AuditNotice, auditNoticeMessage } from './audit-notices.ts';
import { AccountCacheWriter, cachesOfMesh } from './cache.ts';
import { type CachedMessages, readAccountCache } from './cache-files.ts';
import { type AccountScope, accountFilters, applyAccountMessage } from './messages.ts';
import { readRetained } from './retained.ts';

const RETRY_MS = 500;
const KEEPALIVE_S = 5;
const NOTICE_WAIT_MS = 2_000;
/** Beyond so many notices that no broker has taken, further ones are only logged. */
const NOTICES_MAX = 1_000;

export interface FollowerOptions extends AccountScope, BrokerConnectorOptions {
  /** Holds the cache, which keeps revocations in force after a restart while no broker is reachable. */
  dataDir: string | undefined;
  clock: Clock;
  /** The role to log in with if the process has the site key. Only a store may send audit notices. */
  role?: 'console' | 'store';
}

/**
 * Loads the cached accounts; after start(), keeps the directory in sync with the brokers. A cache that is damaged beyond repair
 * leaves the directory incomplete until a broker has sent every record. Throws FORMAT_UNSUPPORTED.
 */
export function followAccounts(options: FollowerOptions) {
  const { site, directory, dataDir, clock, log, role = 'console' } = options;
  const own = dataDir === undefined ? 'missing' : readAccountCache(dataDir);
  // If this process has no cache, use that of another process in the mesh, so that revocations stay in force.
  const others = own === 'missing' && dataDir !== undefined ? cachesOfMesh(dirname(resolve(dataDir))) : [];
  const cache = others.find((each) => typeof each !== 'string') ?? (others.includes('pending') ? 'pending' : own);
  const messages: CachedMessages = typeof cache === 'string' ? new Map() : cache;
  directory.isComplete = cache !== 'damaged';
  for (const [topic, payload] of messages) {
    applyAccountMessage(options, topic, payload, true);
    if (isIntact(options, topic)) continue;
    directory.isComplete = false;
    messages.delete(topic);
  }
  if (!directory.isComplete)
    log?.warn({ dataDir }, 'the account cache is damaged; refusing logins until a broker answers');
  directory.isComplete &&= cache !== 'pending';
  const writer = dataDir === undefined ? undefined : new AccountCacheWriter(dataDir, messages, options);
  let connection: FailoverConnection | undefined;
  let isStopped = false;
  let synced: MqttClient | undefined;
  const notices = new Map<string, Buffer>();
  const send = async (topic: string, payload: Buffer): Promise<void> => {
    // A failed one is sent again on the next connection.
    const isSent = await synced?.publishAsync(topic, payload, { qos: 1, retain: true }).then(
      () => true,
      () => false,
    );
    if (isSent) notices.delete(topic);
  };

  const apply = (topic: string, payload: Buffer): void => {
    if (isStopped || messages.get(topic)?.equals(payload) || !applyAccountMessage(options, topic, payload)) return;
    messages.set(topic, Buffer.from(payload));
    if (directory.isComplete) writer?.save(topic);
  };

  const login = () => ({
    ...ownLogin(options, role, role),
    clientId: '',
    keepalive: KEEPALIVE_S,
    timerVariant: coarseKeepalive,
  });
  const onClient = (client: MqttClient): void => {
    // Lock-outs that the broker does not send again were lifted while this process was disconnected, and are cleared below.
    const lifted = new Set([...directory.lockOuts.keys()].map((device) => meshTopic(site, device, 'access')));
    const drop = (): void => void client.stream.destroy();
    client.on('message', (topic, payload) => {
      lifted.delete(topic);
      apply(topic, payload);
    });
    client.once('connect', () => {
      readRetained(client, accountFilters(site)).then(() => {
        synced = client;
        for (const notice of notices) void send(...notice);
        for (const topic of lifted) apply(topic, Buffer.alloc(0));
        if (directory.isComplete || isStopped) return;
        directory.isComplete = true;
        writer?.save();
      }, drop);
    });
  };

  return {
    isBehind: () => !synced?.connected,
    /** Waits only briefly for a broker, since a deletion may be needed to free a full disk. */
    async audit(notice: AuditNotice): Promise<void> {
      log?.warn(notice, 'a user changed stored data');
      if (connection === undefined || notices.size >= NOTICES_MAX) return;
      const { topic, payload } = auditNoticeMessage(site, notice);
      notices.set(topic, payload);
      if (synced?.connected) await waitAtMost(clock, NOTICE_WAIT_MS, send(topic, payload));
    },
    start() {
      if (directory.isComplete && cache === own) writer?.repair();
      else if (directory.isComplete) writer?.save();
      connection = new BrokerConnector(options).keepConnected({ clock, retryMs: RETRY_MS, login, onClient });
    },
    async stop() {
      isStopped = true;
      connection?.release()?.end(true);
      await writer?.stop();
    },
  };
}

/** Whether an applied message produced an account record or is a lock-out. */
function isIntact({ site, directory }: AccountScope, topic: string): boolean {
  const prefix = accountTopic(site, '');
  if (!topic.startsWith(prefix)) return parseMeshTopic(topic)?.kind === 'access';
  return directory.updatedMs(querystring.unescape(topic.slice(prefix.length))) > 0;
}
