import { existsSync } from 'node:fs';
import { join } from 'node:path';
import mqtt, { type MqttClient } from 'mqtt';
import { z } from 'zod';
import { ownLogin } from '../auth/index.ts';
import { LatticeError, messageOf, unsupportedFormat } from '../errors/index.ts';
import {
  isRefusedData,
  jsonFields,
  makePrivateDirectory,
  readProtectedFileSync,
  unknownVersion,
  writeProtectedFile,
} from '../files/index.ts';
import { meshTopic } from '../protocol/index.ts';
import type { Clock, Timer } from '../time/index.ts';
import { brokerUrlFor, type TlsConfig } from '../tls/index.ts';
import { type AccountScope, accountFilters, applyAccountMessage } from './messages.ts';
import { readRetained } from './retained.ts';

const RETRY_MS = 500;
const KEEPALIVE_S = 5;
const CONNECT_TIMEOUT_MS = 5_000;
const CACHE_FILE = 'accounts.json';
/** Payloads in base64, by topic. */
const cacheSchema = z.object({ version: z.literal(1), messages: z.record(z.string(), z.string()) });

export interface FollowerOptions extends AccountScope {
  /** Broker URLs, tried in turn, and read again for each attempt. */
  brokers: readonly string[];
  tls?: TlsConfig | undefined;
  /** Holds the cache, which keeps revocations in force after a restart while no broker is reachable. */
  dataDir: string | undefined;
  clock: Clock;
}

/** Loads the cached accounts; after start(), keeps the directory in sync with the brokers. Throws CONFIG_UNREADABLE, FORMAT_UNSUPPORTED. */
export function followAccounts(options: FollowerOptions): { start(): void; stop(): Promise<void> } {
  const { site, directory, dataDir, clock, log } = options;
  const messages = dataDir === undefined ? {} : readCache(join(dataDir, CACHE_FILE));
  for (const [topic, text] of Object.entries(messages))
    applyAccountMessage(options, topic, Buffer.from(text, 'base64'), true);
  let client: MqttClient | undefined;
  let retry: Timer | undefined;
  let isStopped = false;
  let isSaveQueued = false;
  let saved = Promise.resolve();

  const apply = (topic: string, payload: Buffer): void => {
    const text = payload.toString('base64');
    if (isStopped || messages[topic] === text || !applyAccountMessage(options, topic, payload)) return;
    messages[topic] = text;
    if (dataDir === undefined || isSaveQueued) return;
    isSaveQueued = true;
    saved = saved
      .then(async () => {
        isSaveQueued = false;
        await makePrivateDirectory(dataDir);
        await writeProtectedFile(join(dataDir, CACHE_FILE), JSON.stringify({ version: 1, messages }));
      })
      .catch((error: unknown) => log?.warn({ reason: messageOf(error) }, 'could not save the account cache'));
  };

  const connect = (attempt: number): void => {
    const { brokers } = options;
    const url = brokers[attempt % brokers.length];
    if (url === undefined) return;
    const current = mqtt.connect(brokerUrlFor(options.tls, url), {
      ...{ ...ownLogin(options, 'console', 'console'), clientId: '' },
      ...{ reconnectPeriod: 0, keepalive: KEEPALIVE_S, connectTimeout: CONNECT_TIMEOUT_MS },
    });
    client = current;
    // A lock-out that was lifted while this process was disconnected leaves no retained message.
    const lifted = new Set([...directory.lockOuts.keys()].map((device) => meshTopic(site, device, 'access')));
    const drop = (): void => void current.stream.destroy();
    current.on('error', drop).on('message', (topic, payload) => {
      lifted.delete(topic);
      apply(topic, payload);
    });
    current.once('connect', () => {
      readRetained(current, accountFilters(site)).then(() => {
        for (const topic of lifted) apply(topic, Buffer.alloc(0));
      }, drop);
    });
    current.once('close', () => {
      if (!isStopped) retry = clock.setTimer(RETRY_MS, () => connect(attempt + 1));
    });
  };

  return {
    start: () => connect(0),
    stop() {
      isStopped = true;
      retry?.cancel();
      client?.end(true);
      return saved;
    },
  };
}

function readCache(file: string): Record<string, string> {
  try {
    if (!existsSync(file)) return {};
    const cache = jsonFields(readProtectedFileSync(file));
    const unknown = unknownVersion(cache['version'] ?? 1, [1]);
    if (unknown !== undefined) throw unsupportedFormat(file, unknown);
    return cacheSchema.parse(cache).messages;
  } catch (cause) {
    if (isRefusedData(cause)) throw cause;
    const detail = `${file} is not a readable account cache. Delete it to reload the accounts from the brokers.`;
    throw new LatticeError('CONFIG_UNREADABLE', detail, { cause });
  }
}
