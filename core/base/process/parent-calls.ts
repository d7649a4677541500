/** Requests from a supervised process to its parent, over Node's IPC channel. */
import type { ChildProcess } from 'node:child_process';
import { codeOf, type ErrorCode, LatticeError, messageOf } from '../errors/index.ts';

export type ParentCall = { type: 'call'; id: number; request: unknown };
export type CallHandler = (request: unknown) => Promise<unknown>;
type Reply = { id: number; result?: unknown; code?: ErrorCode; detail?: string };

/** In the child: returns a function that resolves or rejects as the parent's handler does. A child exits with its parent, so none hangs. */
export function parentCaller(): CallHandler {
  const pending = new Map<number, (reply: Reply) => void>();
  let lastId = 0;
  process.on('message', (reply: Reply) => pending.get(reply.id)?.(reply));
  return async (request) => {
    const id = ++lastId;
    process.send?.({ type: 'call', id, request } satisfies ParentCall, () => {});
    const { result, code, detail } = await new Promise<Reply>((resolve) => pending.set(id, resolve));
    pending.delete(id);
    if (code !== undefined) throw new LatticeError(code, String(detail));
    return result;
  };
}

export async function replyTo(child: ChildProcess, { id, request }: ParentCall, handle?: CallHandler): Promise<void> {
  const outcome = await handle?.(request).then(
    (result) => ({ result }),
    (error: unknown) => ({ code: codeOf(error), detail: messageOf(error) }),
  );
  child.send({ id, ...outcome } satisfies Reply, () => {});
}
