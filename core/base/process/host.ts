import { on, once } from 'node:events';
import { codeOf, type ErrorCode, errnoOf, LatticeError, messageOf } from '../errors/index.ts';

/** A child's messages to its parent over Node's IPC channel. */
export type ChildMessage =
  { type: 'ready'; detail: Record<string, unknown> } | { type: 'failed'; code: ErrorCode; detail: string };

export interface Service {
  /** Reported to the parent once the service is ready; mostly addresses. */
  detail: Record<string, unknown>;
  /** Shuts down gracefully. Idempotent. */
  stop(): Promise<void>;
  /** Settles when the service finishes or fails. Without it, the service runs until stopped. */
  ended?: Promise<void>;
  /** Read after stop(). Default: 0. */
  exitCode?(): number;
}

/** A standalone process exits with code 1 if stopping takes longer. A supervising parent applies a shorter deadline. */
const STOP_TIMEOUT_MS = 8_000;

/** Set by a parent that answers 'loaded' with 'start'. */
export const AWAIT_START_VARIABLE = 'LATTICE_AWAIT_START';

/** Waits until the parent has started what this process depends on, if it asked for that. Exits if stopped first. Idempotent. */
export async function awaitStart(): Promise<void> {
  if (!process.env[AWAIT_START_VARIABLE]) return;
  delete process.env[AWAIT_START_VARIABLE];
  const aborter = new AbortController();
  void endOfProcess(aborter).then(() => process.exit());
  const messages = on(process, 'message');
  await notifyParent({ type: 'loaded' });
  for await (const [{ type }] of messages) if (type === 'start') break;
  aborter.abort();
}

/**
 * Runs a service as this process and reports readiness to the parent. Stops on SIGINT, SIGTERM, the service's own end, or the
 * parent's death (which closes the IPC channel). Resolves with the exit code.
 */
export async function hostService(start: () => Promise<Service>): Promise<number> {
  await awaitStart();
  const aborter = new AbortController();
  const ending = endOfProcess(aborter);
  let service: Service;
  try {
    service = await start();
  } catch (error) {
    await notifyParent({ type: 'failed', code: codeOf(error), detail: messageOf(error) });
    // Remove the 'disconnect' listener, which would keep the IPC channel, and with it the process, alive.
    aborter.abort();
    throw error;
  }
  await notifyParent({ type: 'ready', detail: service.detail });
  await Promise.race([ending, ...(service.ended === undefined ? [] : [service.ended])]).finally(() => aborter.abort());
  const timer = setTimeout(() => process.exit(1), STOP_TIMEOUT_MS);
  await service.stop();
  clearTimeout(timer);
  return service.exitCode?.() ?? 0;
}

async function endOfProcess(aborter: AbortController): Promise<void> {
  // The parent may have died while this process was starting.
  if (process.connected === false) return;
  const events = ['SIGINT', 'SIGTERM', 'disconnect'].map((event) => once(process, event, { signal: aborter.signal }));
  await Promise.race(events.map((event) => event.catch(() => new Promise(() => {}))));
  aborter.abort();
}

function notifyParent(message: ChildMessage | { type: 'loaded' }): Promise<void> {
  return new Promise((resolve) => {
    if (process.send === undefined || !process.connected) resolve();
    else process.send(message, () => resolve());
  });
}

/** Maps EADDRINUSE to PORT_TAKEN; returns other errors unchanged. */
export function listenError(error: unknown, host: string, port: number): unknown {
  if (errnoOf(error) !== 'EADDRINUSE') return error;
  return new LatticeError('PORT_TAKEN', `Port ${port} on ${host} is in use by another program.`, { cause: error });
}
