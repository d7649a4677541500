import type { FastifyPluginAsync, FastifyReply, FastifyRequest } from 'fastify';
import { LatticeError } from '../../../core/errors/index.ts';
import type { AgreementStatus } from '../../../core/protocol/index.ts';
import type { Clock } from '../../../core/time/index.ts';
import {
  type Act,
  type AuditAuthor,
  auditedTransaction,
  auditLogLines,
  checkedAppend,
  entryAt,
} from '../../cluster/audit-log/index.ts';
import type { Agreement } from '../../cluster/bootstrap/index.ts';
import { ENTRY_HEADER } from '../../cluster/coordination/drivers/http/index.ts';
import type { CallOptions, Coordinator } from '../../cluster/coordination/index.ts';
import { transactionSchema } from '../../cluster/coordination/state/index.ts';
import {
  callHeaders,
  compactBody,
  leaseBody,
  membersBody,
  readRequest,
  transferBody,
  watchRequest,
} from './requests.ts';
import { checkNotReserved } from './reserved.ts';
import { answerErrors, checked } from './responses.ts';
import { ndjson, watchLines } from './streams.ts';

/** Many times a key-value of the largest kind; a transaction of more is refused. */
const BODY_BYTES_MAX = 8 * 1024 * 1024;
/** Watches at once; whoever wants one more is sent to another gateway. */
const WATCHES_MAX = 256;

export interface CoordinationRoutesOptions {
  agreement: Agreement | undefined;
  clock: Clock;
  /** In whose name this gateway enters what programs have it do. */
  author?: AuditAuthor | undefined;
  seen?: ((status: AgreementStatus) => AgreementStatus) | undefined;
}

/**
 * What the gateways agree on, for people and programs; `seen` adds to its status who seems to be there. Whoever may read the gateway may read it; operators alone change it.
 */
export function coordinationRoutes({
  agreement,
  clock,
  author,
  seen = (status) => status,
}: CoordinationRoutesOptions): FastifyPluginAsync {
  return async (scope) => {
    const closing = new AbortController();
    let watches = 0;

    answerErrors(scope);
    scope.addHook('preClose', async () => closing.abort());
    scope.addHook('onRequest', async ({ method, identity }) => {
      if (method === 'GET' || identity?.role === 'operator') return;
      throw new LatticeError('OPERATOR_REQUIRED', `${identity?.username} has the role ${identity?.role}.`);
    });
    if (agreement === undefined) {
      scope.all('/*', () => {
        throw new LatticeError('COORDINATION_UNAVAILABLE', 'Consensus is not running on this gateway.');
      });
      return;
    }
    const { coordinator } = agreement;

    scope.get('/status', async () => {
      const [status, { compactedRevision }] = await Promise.all([agreement.status(), coordinator.status()]);
      return { ...seen(status), ...(compactedRevision === undefined ? {} : { compactedRevision }) };
    });
    scope.get('/range', (request) => {
      const { range, options } = readRequest(request.query);
      return coordinator.range(range, { ...callHeaders(request.headers).options, ...options });
    });
    scope.post('/transaction', { bodyLimit: BODY_BYTES_MAX }, async (request) => {
      const transaction = checked(transactionSchema, request.body);
      checkNotReserved(transaction);
      return coordinator.transaction(transaction, await changeOptions(coordinator, request));
    });
    scope.post('/leases', async (request) => {
      const { ttlMs } = checked(leaseBody, request.body);
      return coordinator.grantLease(ttlMs, await changeOptions(coordinator, request));
    });
    scope.post<{ Params: { id: string } }>('/leases/:id/keepalive', async (request) =>
      coordinator.keepAlive(request.params.id, await changeOptions(coordinator, request)),
    );
    scope.delete<{ Params: { id: string } }>('/leases/:id', async (request) => {
      await coordinator.revokeLease(request.params.id, await changeOptions(coordinator, request));
      return {};
    });
    scope.post('/compact', async (request) => {
      const { revision } = checked(compactBody, request.body);
      await coordinator.compact(revision, await changeOptions(coordinator, request));
      return {};
    });
    scope.get('/watch', (request, reply) => {
      const wanted = watchRequest(request.query);
      if (watches >= WATCHES_MAX) {
        throw new LatticeError(
          'COORDINATION_UNAVAILABLE',
          `This gateway has reached its limit of ${WATCHES_MAX} watches.`,
        );
      }
      // Who went while the password was checked is not told of again, and would keep the place for ever.
      if (reply.raw.destroyed) return reply.hijack();
      watches++;
      const gone = new AbortController();
      reply.raw.once('close', () => {
        watches--;
        gone.abort();
      });
      const signal = AbortSignal.any([gone.signal, closing.signal]);
      return sendLines(reply, watchLines(coordinator, wanted, clock, signal));
    });
    scope.get('/ledger', (_request, reply) => sendLines(reply, auditLogLines(coordinator)));
    scope.post('/ledger', { bodyLimit: BODY_BYTES_MAX }, async (request) => {
      const append = checkedAppend(checked(transactionSchema, request.body));
      return coordinator.transaction(append, await changeOptions(coordinator, request));
    });
    /** Nothing is done that does not stand in the ledger. Whoever has entered it says where. */
    const enter = async (
      { headers, identity }: FastifyRequest,
      name: string,
      details: Act['details'],
    ): Promise<void> => {
      const entry = await entryAt(coordinator, Number(headers[ENTRY_HEADER]));
      if (author === undefined || entry?.details['name'] === name) return;
      const act = { act: 'gateway.members', details: { ...details, by: identity?.username ?? '' } };
      await auditedTransaction({ group: coordinator, clock, author }, act);
    };
    scope.post('/members', async (request) => {
      const { changes } = checked(membersBody, request.body);
      await enter(request, changes.length === 1 ? (changes[0]?.name ?? '') : '', { changes });
      return { members: await agreement.changeMembers(changes, callHeaders(request.headers).options.timeoutMs) };
    });
    scope.post('/members/transfer', async (request) => {
      const { name } = checked(transferBody, request.body);
      await enter(request, name, { lead: name });
      await agreement.transferTo(name, callHeaders(request.headers).options.timeoutMs);
      return {};
    });
  };
}

function sendLines(reply: FastifyReply, values: AsyncIterable<unknown>): FastifyReply {
  return reply.type('application/x-ndjson').send(ndjson(values));
}

/** The options of a change. Throws COORDINATION_TIMEOUT when it is asked for again and might be made twice. */
async function changeOptions(coordinator: Coordinator, { headers }: FastifyRequest): Promise<CallOptions> {
  const { options, isRepeated } = callHeaders(headers);
  if (isRepeated && (await coordinator.status()).driver !== 'raft') {
    throw new LatticeError(
      'COORDINATION_TIMEOUT',
      'The outcome is unknown; the request may already have been applied.',
    );
  }
  return options;
}
