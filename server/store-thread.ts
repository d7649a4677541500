import { type MessagePort, parentPort, workerData } from 'node:worker_threads';
import { codeOf, messageOf } from '../core/base/errors/index.ts';
import type { ChildMessage } from '../core/base/process/index.ts';
import { systemClock } from '../core/base/time/index.ts';
import { allowSlowLinks } from '../core/net/index.ts';
import { type BrokerChannel, routeOverChannel } from '../core/net/mqtt/index.ts';
import { storeConfigSchema } from '../store/config.ts';
import { startStore } from '../store/service.ts';
import { createNodeLog } from './log.ts';

export interface StoreThreadSettings {
  config: unknown;
  level: string;
  broker: BrokerChannel | undefined;
}

/**
 * Runs the store in a worker thread, so that a query delays neither a PUBACK nor a heartbeat. It answers `ping`, and stops at `stop`.
 * Resolves with the thread's exit code.
 */
export async function runThread(
  parent: MessagePort,
  { config, level, localPort }: StoreThreadSettings & { localPort: MessagePort },
): Promise<number> {
  const deps = { clock: systemClock, log: createNodeLog({ level, base: { part: 'store' } }), localPort };
  const store = await startStore(storeConfigSchema.parse(config), deps).catch((error: unknown) =>
    parent.postMessage({ type: 'failed', code: codeOf(error), detail: messageOf(error) } satisfies ChildMessage),
  );
  if (!store) return 1;
  parent.postMessage({ type: 'ready', detail: store.detail } satisfies ChildMessage);
  await new Promise<void>((resolve) => {
    parent.on('message', (message) => (message === 'ping' ? parent.postMessage('pong') : resolve()));
  });
  await store.stop();
  return 0;
}

if (parentPort) {
  allowSlowLinks();
  if (workerData.broker !== undefined) routeOverChannel(workerData.broker);
  process.exit(await runThread(parentPort, workerData));
}
