import type { FastifyPluginAsync, FastifyRequest } from 'fastify';
import { LatticeError } from '../../../core/base/errors/index.ts';
import type { Output } from '../../../core/clients/gateway-client/index.ts';
import { quotasOf } from '../../../core/net/http/index.ts';
import { COORDINATION } from '../../../core/operations/coordination.ts';
import { SITE } from '../../../core/operations/site.ts';
import type { ConsensusStatus } from '../../../core/protocol/index.ts';
import { type Act, AUDIT_LOG_PREFIX, auditLogLines, checkedAppend } from '../../cluster/audit-log/index.ts';
import { type AuditParts, auditedRequest } from '../audit.ts';
import { requireOperator, router } from '../router.ts';
import { Confinement } from './confinement.ts';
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
    // A HEAD request would hold a watch or read a range for nothing.
    scope.addHook('onRequest', async (request) => void (request.method === 'HEAD' && requireOperator(request)));
    const { coordinator } = agreement;
    const confined = new Confinement(coordinator, quotasOf(scope));
    const optionsOf = async ({ headers, identity }: FastifyRequest) =>
      confined.ownKey(identity, await changeOptions(coordinator, headers));
    const readOf = ({ headers }: FastifyRequest) => ({ timeoutMs: callOptions(headers).timeoutMs });

    route(SITE.consensus, async () => {
      const history = coordinator.status({ timeoutMs: 1_000 }).catch(() => undefined);
      return { ...seen(await agreement.status()), compactedRevision: (await history)?.compactedRevision };
    });
    route(SITE.range, async ({ query: { key, prefix, from, to, ...options } }, { headers, identity }) => {
      const range = rangeOf({ key, prefix, from, to });
      confined.checkRange(identity, range);
      const found = await coordinator.range(range, { ...callOptions(headers), ...options });
      return { ...found, keyValues: found.keyValues.map(visibleTo(identity)) };
    });
    route(COORDINATION.transaction, async ({ body }, request) => {
      checkNotReserved(body);
      await confined.checkTransaction(request.identity, body, readOf(request));
      return coordinator.transaction(body, await optionsOf(request));
    });
    route(COORDINATION.grant, ({ body }, request) =>
      confined.owned(request.identity, readOf(request), async () =>
        coordinator.grantLease(body.ttlMs, await optionsOf(request)),
      ),
    );
    route(COORDINATION.keepAlive, async ({ params }, request) => {
      await confined.checkLease(request.identity, params.id, readOf(request));
      return coordinator.keepAlive(params.id, await optionsOf(request));
    });
    route(COORDINATION.revoke, async ({ params }, request) => {
      await confined.checkLease(request.identity, params.id, readOf(request));
      return coordinator.revokeLease(params.id, await optionsOf(request));
    });
    route(COORDINATION.compact, async ({ body }, request) =>
      coordinator.compact(body.revision, await optionsOf(request)),
    );
    route(COORDINATION.watch, ({ query, user }, { identity }, reply) => {
      const wanted = { ...query, range: rangeOf(query), visible: visibleTo(identity) };
      confined.checkRange(identity, wanted.range);
      if (!watches.takeUntilClosed(reply.raw, user)) {
        const what = `This gateway has reached its limit of ${WATCHES_MAX} watches.`;
        throw new LatticeError('QUOTA_EXCEEDED', what, { remedy: 'Watch one prefix instead of many keys.' });
      }
      // Returns early if the client left during authentication: no 'close' event would follow to end its watch.
      if (reply.raw.destroyed) return reply.hijack();
      const gone = new AbortController();
      reply.raw.once('close', () => gone.abort());
      return ndjson(watchLines(coordinator, wanted, clock, AbortSignal.any([gone.signal, closing.signal])));
    });
    route(SITE.auditLog, (_input, { identity }) => {
      confined.checkRange(identity, { prefix: AUDIT_LOG_PREFIX });
      return ndjson(auditLogLines(coordinator));
    });
    route(COORDINATION.append, async ({ body }, request) =>
      coordinator.transaction(checkedAppend(body), await optionsOf(request)),
    );
    route(COORDINATION.members, async ({ body: { changes } }, request) => {
      const { act, details } = actOf(changes, (await agreement.status()).members);
      const change = () => agreement.changeMembers(changes, callOptions(request.headers).timeoutMs);
      return { members: await auditedRequest(api, request, details, change, act) };
    });
    route(COORDINATION.transfer, ({ body: { name } }, request) => {
      const transfer = () => agreement.transferTo(name, callOptions(request.headers).timeoutMs);
      return auditedRequest(api, request, { name }, transfer);
    });
  };
}

/** A single change has an event of its own. */
function actOf(changes: Output<typeof COORDINATION.members, 'body'>['changes'], members: { name: string }[]): Act {
  const [only, other] = changes;
  if (only === undefined || other) return { act: COORDINATION.members.audit, details: { changes } };
  const { change, ...details } = only;
  const isMember = members.some(({ name }) => name === only.name);
  const isPromotion = only.change === 'add' && only.role === 'voter' && isMember;
  return { act: isPromotion ? 'gateway.promote' : `gateway.${change}`, details };
}
