import { get, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import Fastify from 'fastify';
import { expect, it, onTestFinished } from 'vitest';
import { systemClock } from '../../../core/base/time/index.ts';
import { coordinationRoutes } from '../../../gateway/api/coordination/routes.ts';
import type { Consensus } from '../../../gateway/cluster/bootstrap/index.ts';
import { eventually } from '../../support/eventually.ts';

/** A gateway's limit of concurrent watches. */
const WATCHES = 256;

it('frees the slot of a client that disconnects before its watch starts', async () => {
  const coordinator = {
    range: async () => ({ keyValues: [], revision: 1, hasMore: false }),
    watch: (_range: unknown, { signal }: { signal: AbortSignal }) => quietUntil(signal),
  };
  const app = Fastify({ forceCloseConnections: true });
  onTestFinished(() => app.close());
  // Simulates a slow password check, or a replica that must catch up.
  const checked = Promise.withResolvers<void>();
  let waiting = 0;
  app.addHook('preHandler', () => {
    waiting++;
    return checked.promise;
  });
  await app.register(coordinationRoutes({ agreement: { coordinator } as unknown as Consensus, clock: systemClock }), {
    prefix: '/v1/coordination',
  });
  await app.listen({ host: '127.0.0.1', port: 0 });
  const url = `http://127.0.0.1:${(app.server.address() as AddressInfo).port}/v1/coordination/watch?key=a`;

  const gone = Array.from({ length: WATCHES }, () => get(url, { agent: false }).on('error', () => {}));
  await eventually(() => expect(waiting).toBe(WATCHES));
  for (const request of gone) request.destroy();
  await eventually(async () => {
    const open = await new Promise((resolve) => app.server.getConnections((_error, count) => resolve(count)));
    expect(open).toBe(0);
  });
  checked.resolve();

  const answer = await new Promise<IncomingMessage>((resolve, reject) => {
    get(url, { agent: false }, resolve).on('error', reject);
  });
  expect(answer.statusCode).toBe(200);
  answer.destroy();
});

async function* quietUntil(signal: AbortSignal): AsyncGenerator<never> {
  await new Promise((resolve) => signal.addEventListener('abort', resolve, { once: true }));
}
