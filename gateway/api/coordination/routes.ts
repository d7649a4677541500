import type { FastifyPluginAsync, FastifyRequest } from 'fastify';
import { LatticeError } from '../../../core/errors/index.ts';
import { quotasOf } from '../../../core/net/http/index.ts';
import { COORDINATION } from '../../../core/operations/coordination.ts';
import { SITE } from '../../../core/operations/site.ts';
import type { ConsensusStatus } from '../../../core/protocol/index.ts';
import { type Act, auditedTransaction, auditLogLines, checkedAppend } from '../../cluster/audit-log/index.ts';
import { type AuditParts, actorOf, auditLogOf, callersEntry } from '../audit.ts';
import { requireOperator, router } from '../router.ts';
import { callOptions, changeOptions, rangeOf } from './requests.ts';
import { checkNotReserved, visibleTo } from './reserved.ts';
import { ndjson, watchLines } from './streams.ts';

/** Limit on concurrent watches. Further clients are refused and have to use another gateway. */
const WATCHES_MAX = 256;

export interface CoordinationApi extends AuditParts {
  /** Adds the failure detector's view of the members. */
  seen?: ((status: ConsensusStatus) => ConsensusStatus) | undefined;
}

/** The KV store, leases, the audit log and cluster membership. Register it under COORDINATION_PATH. */
export function coordinationRoutes(api: CoordinationApi): FastifyPluginAsync {
  const { agreement, clock, seen = (status) => status } = api;
  return async (scope) => {
    const route = router(scope);
    const closing = new AbortController();
    const watches = quotasOf(scope).of('KV watches', WATCHES_MAX);

    scope.addHook('preClose', async () => closing.abort());
    // Every method but GET needs the operator role. As a hook, this also covers HEAD.
    scope.addHook('onRequest', async (request) => void (request.method === 'GET' || requireOperator(request)));
    const { coordinator } = agreement;
    const optionsOf = ({ headers }: FastifyRequest) => changeOptions(coordinator, headers);
    /** Writes an audit log entry for a membership change, unless the caller has. */
    const audit = async (request: FastifyRequest, name: string, details: Act['details']): Promise<void> => {
      const [log, entry] = [auditLogOf(api), await callersEntry(api, request)];
      if (entry?.act.startsWith('gateway.') && entry.details['name'] === name) return;
      await auditedTransaction(log, { act: COORDINATION.members.audit, details: { ...details, ...actorOf(request) } });
    };

    route(SITE.consensus, async () => {
      const history = coordinator.status({ timeoutMs: 1_000 }).catch(() => undefined);
      return { ...seen(await agreement.status()), compactedRevision: (await history)?.compactedRevision };
    });
    route(SITE.range, async ({ query: { key, prefix, from, to, ...options } }, { headers, identity }) => {
      const found = await coordinator.range(rangeOf({ key, prefix, from, to }), {
        ...callOptions(headers),
        ...options,
      });
      return { ...found, keyValues: found.keyValues.map(visibleTo(identity)) };
    });
    route(COORDINATION.transaction, async ({ body }, request) => {
      checkNotReserved(body);
      return coordinator.transaction(body, await optionsOf(request));
    });
    route(COORDINATION.grant, async ({ body }, request) =>
      coordinator.grantLease(body.ttlMs, await optionsOf(request)),
    );
    route(COORDINATION.keepAlive, async ({ params }, request) =>
      coordinator.keepAlive(params.id, await optionsOf(request)),
    );
    route(COORDINATION.revoke, async ({ params }, request) =>
      coordinator.revokeLease(params.id, await optionsOf(request)),
    );
    route(COORDINATION.compact, async ({ body }, request) =>
      coordinator.compact(body.revision, await optionsOf(request)),
    );
    route(COORDINATION.watch, ({ query, user }, { identity }, reply) => {
      const wanted = { ...query, range: rangeOf(query), visible: visibleTo(identity) };
      if (!watches.takeUntilClosed(reply.raw, user)) {
        const what = `This gateway has reached its limit of ${WATCHES_MAX} watches.`;
        throw new LatticeError('COORDINATION_UNAVAILABLE', what);
      }
      // Returns early if the client left during authentication: no 'close' event would follow to end its watch.
      if (reply.raw.destroyed) return reply.hijack();
      const gone = new AbortController();
      reply.raw.once('close', () => gone.abort());
      return ndjson(watchLines(coordinator, wanted, clock, AbortSignal.any([gone.signal, closing.signal])));
    });
    route(SITE.auditLog, () => ndjson(auditLogLines(coordinator)));
    route(COORDINATION.append, async ({ body }, request) =>
      coordinator.transaction(checkedAppend(body), await optionsOf(request)),
    );
    route(COORDINATION.members, async ({ body: { changes } }, request) => {
      await audit(request, changes.length === 1 ? (changes[0]?.name ?? '') : '', { changes });
      return { members: await agreement.changeMembers(changes, callOptions(request.headers).timeoutMs) };
    });
    route(COORDINATION.transfer, async ({ body: { name } }, request) => {
      await audit(request, name, { lead: name });
      await agreement.transferTo(name, callOptions(request.headers).timeoutMs);
    });
  };
}
