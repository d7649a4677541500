import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import type { Logger } from 'pino';
import { startCommandServer } from '../broker/command-server.ts';
import { brokerConfigSchema } from '../broker/index.ts';
import { type AccountDirectory, Authenticator } from '../core/auth/index.ts';
import { useEncryption } from '../core/base/encryption/index.ts';
import { errnoOf, messageOf } from '../core/base/errors/index.ts';
import { diskFailureOf, readMirrored } from '../core/base/files/index.ts';
import { systemClock as clock, delay } from '../core/base/time/index.ts';
import { followAccounts } from '../core/site/accounts/index.ts';
import { loadSettings, type NetworkChoice, readSecrets, settleNetwork } from '../core/site/local-mesh/index.ts';
import { brokersOf, gatewayConfigSchema } from '../gateway/config.ts';
import { notifySaved } from '../gateway/features/alerts/index.ts';
import { holdSafeStates } from '../gateway/features/automations/index.ts';
import { migratedAlertsFile } from '../migrations/alerts.ts';
import { migratedAutomationsFile } from '../migrations/automations.ts';
import { ownRecord, readState } from './folder.ts';
import { createNodeLog } from './log.ts';
import { LOG_LEVEL, type PartConfigs, partConfigs } from './plan.ts';
import { nodeName } from './roster.ts';

const PROBE_MS = 5_000;

export interface DiskWaitOptions extends NetworkChoice {
  dataDir: string;
  encryptionKeyFile?: string | undefined;
  fault: 'read-only' | 'failing';
  tell: (text: string) => void;
  shutdown: Promise<void>;
}

/**
 * Runs instead of the node if the disk is unwritable at startup. Resolves with true once the disk is writable, and with false at a
 * shutdown.
 */
export async function awaitDisk(options: DiskWaitOptions): Promise<boolean> {
  const { dataDir, fault, tell } = options;
  await useEncryption(options);
  const [state, secrets] = [await readState(dataDir), readSecrets(dataDir)];
  if (state === undefined || secrets === undefined || ownRecord(state).isRemoved) return true;
  const network = await settleNetwork(dataDir, options);
  const configs = partConfigs({ dataDir, state, secrets, network, settings: loadSettings(dataDir) });
  const summary =
    `The disk of ${nodeName(ownRecord(state))} is ${fault}, so it cannot start. ` +
    'It stores no readings and watches no rules, and sends its switches their safe state. Repair or replace the disk.';
  tell(`DISK_FAILED: ${summary}`);
  const ended = new AbortController();
  void options.shutdown.then(() => ended.abort());
  const stop = configs.gateway && (await standIn(configs, summary, ended.signal));
  while (!ended.signal.aborted && (await diskFailureOf(dataDir))) await delay(clock, PROBE_MS, ended.signal);
  await stop?.();
  const isRepaired = !ended.signal.aborted;
  ended.abort();
  return isRepaired;
}

/**
 * Runs while the disk cannot be written: notifies the owner, and sends the switches their safe states. Resolves with a function that stops
 * this. Throws PORT_TAKEN.
 */
async function standIn(configs: PartConfigs, summary: string, signal: AbortSignal): Promise<() => Promise<void>> {
  const log = createNodeLog({ level: LOG_LEVEL, base: null });
  const config = gatewayConfigSchema.parse(configs.gateway);
  const { site, dataDir } = config;
  // Opening the broker's port fails if the node is already running. That replaces the lock file, which cannot be written to this disk.
  const server =
    configs.broker &&
    (await startCommandServer({
      config: brokerConfigSchema.parse(configs.broker),
      clock,
      log,
      peers: { brokers: brokersOf(config.broker).slice(1), tls: config.tls },
      current: () => safe?.current() ?? [],
    }));
  const safe: ReturnType<typeof holdSafeStates> | undefined =
    server &&
    holdSafeStates(migratedAutomationsFile(readSaved(join(dataDir, 'automations.json'), log)), {
      site,
      clock,
      log,
      send: server.send,
    });
  const atMs = Math.floor(clock.wallMs());
  const notice = { id: randomUUID(), site, rule: 'site', when: 'node down', device: 'site', devices: [], count: 1 };
  let cached: AccountDirectory | undefined;
  const accounts = (): AccountDirectory => {
    if (cached) return cached;
    const { directory } = new Authenticator({ ...config, clock });
    // Loads the cached accounts into `directory`. The follower is never started, so it connects to no broker.
    followAccounts({ ...config, directory, brokers: [], clock, log });
    cached = directory;
    return directory;
  };
  void notifySaved(
    migratedAlertsFile(readSaved(join(dataDir, 'alerts.json'), log)),
    { ...notice, state: 'firing', severity: 'critical', summary, sinceMs: atMs, atMs, facts: { kind: 'notice' } },
    { keys: config, accounts, clock, log, signal },
  );
  return async () => {
    await safe?.stop();
    await server?.stop();
  };
}

function readSaved<T>(file: string, log: Logger): T | undefined {
  try {
    return JSON.parse(readMirrored(file).toString());
  } catch (error) {
    if (errnoOf(error) !== 'ENOENT') log.error({ file, reason: messageOf(error) }, 'ignoring an unreadable file');
    return undefined;
  }
}
