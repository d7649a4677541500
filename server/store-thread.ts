import { once } from 'node:events';
import { type MessagePort, parentPort, workerData } from 'node:worker_threads';
import { codeOf, messageOf } from '../core/errors/index.ts';
import { allowSlowLinks } from '../core/net/index.ts';
import { routeOverChannel } from '../core/net/mqtt/index.ts';
import type { ChildMessage } from '../core/process/index.ts';
import { systemClock } from '../core/time/index.ts';
import { storeConfigSchema } from '../store/config.ts';
import { startStore } from '../store/service.ts';
import { createNodeLog } from './log.ts';

/* Worker thread that runs the store, so that a query delays neither a PUBACK nor a heartbeat. Any message from the parent stops it. */
allowSlowLinks();
const parent = parentPort as MessagePort;
const log = createNodeLog({ level: workerData.level, base: { part: 'store' } });
if (workerData.broker !== undefined) routeOverChannel(workerData.broker);
const deps = { clock: systemClock, log, localPort: workerData.localPort };
const store = await startStore(storeConfigSchema.parse(workerData.config), deps).catch((error: unknown) => {
  parent.postMessage({ type: 'failed', code: codeOf(error), detail: messageOf(error) } satisfies ChildMessage);
  process.exit(1);
});
parent.postMessage({ type: 'ready', detail: store.detail } satisfies ChildMessage);
await once(parent, 'message');
await store.stop();
process.exit(0);
