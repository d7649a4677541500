import type { FastifyInstance } from 'fastify';
import { tryParseJson } from '../../core/base/bytes/index.ts';
import { messageOf } from '../../core/base/errors/index.ts';
import { delay } from '../../core/base/time/index.ts';
import { ROLLUPS_PATH, type RollupOutcome, rollupRequestSchema } from '../../core/clients/store-client/index.ts';
import { authenticate, mayDo } from './auth.ts';
import type { StoreAppDeps } from './deps.ts';
import { sendError } from './errors.ts';
import { parametersOf } from './parameters.ts';

/** How long a request waits for the rollup run before responding `busy`; well within a client's timeout. */
const WAIT_MS = 2_000;

/**
 * POST /store/rollups: rolls up this store's changes. A long run responds `busy` and continues; a repeated request waits for it
 * and then for a fresh run.
 */
export function rollupRoute(app: FastifyInstance, { engine, authenticator, clock }: StoreAppDeps): void {
  /** Per database: the run in progress, and outcomes not yet reported. */
  const runs = new Map<string, Promise<void>>();
  const unreported = new Map<string, RollupOutcome>();
  const progress = new Map<string, [done: number, total: number, what: string]>();
  app.post(ROLLUPS_PATH, async (request, reply) => {
    const identity = await authenticate(authenticator, request, reply, parametersOf(request));
    if (identity === undefined) return reply;
    if (!mayDo(identity, 'write')) return sendError(reply, 403, `"${identity.username}" may not write`);
    const asked = tryParseJson(String(request.body), rollupRequestSchema);
    if (asked === undefined) return sendError(reply, 400, 'invalid rollup request');
    const { database } = asked;
    const answered = new AbortController();
    const work = async (): Promise<void> => {
      while (runs.has(database)) await runs.get(database);
      if (answered.signal.aborted) return;
      progress.delete(database);
      const started = engine.rollUp(asked, (...now) => progress.set(database, now));
      const run = started.then((outcome) => {
        const { minutes = 0, hours = 0, kept = 0 } = unreported.get(database) ?? {};
        const sums = { minutes: minutes + outcome.minutes, hours: hours + outcome.hours, kept: kept + outcome.kept };
        unreported.set(database, { ...outcome, ...sums });
      });
      runs.set(
        database,
        run.finally(() => runs.delete(database)),
      );
      await runs.get(database);
    };
    try {
      const isDone = await Promise.race([work().then(() => true), delay(clock, WAIT_MS, answered.signal)]);
      const outcome = isDone ? unreported.get(database) : undefined;
      if (outcome !== undefined) unreported.delete(database);
      return outcome ?? { busy: true, progress: progress.get(database) };
    } catch (error) {
      return { error: messageOf(error) };
    } finally {
      answered.abort();
    }
  });
}
