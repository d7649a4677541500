import type { FastifyInstance, FastifyRequest } from 'fastify';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { NODES, type NodeAdmin } from '../../../core/operations/nodes.ts';
import { assertKeyNotReplaced } from '../../../core/site/local-mesh/index.ts';
import { actorOf, adminAccess, auditedRequest, confirmOperator, router } from '../../api/index.ts';
import { defineFeature, type Needs } from '../../wiring/index.ts';

/** Lets the console list, add, replace and remove the site's machines. */
export const nodes = defineFeature({
  name: 'nodes',
  needs: ['admin', 'deps'],
  start: (site) => ({ routes: (app) => serve(app, site) }),
});

function serve(app: FastifyInstance, { config, admin, deps }: Needs<'admin' | 'deps'>): void {
  const route = router(app, adminAccess(config));
  const nodeAdmin = (): NodeAdmin => {
    if (deps.nodeAdmin) return deps.nodeAdmin;
    throw new LatticeError('USAGE', 'This mesh has no nodes, because it was not started with `lattice serve`.');
  };
  // Unlike `confirmedRequest`, this needs no quorum, which may have died with the node. NodeAdmin then defers the audit entry.
  const confirmedActor = async (request: FastifyRequest, password?: string): Promise<Record<string, string>> => {
    const { details, refusal } = await confirmOperator(admin, request, password);
    if (refusal === undefined) return { ...details, ...actorOf(request) };
    deps.log.warn(actorOf(request), 'refused to change the nodes: wrong password');
    void auditedRequest(admin, request, details, () => Promise.reject(refusal)).catch(() => {});
    throw refusal;
  };
  route(NODES.list, () => nodeAdmin().list());
  route(NODES.invite, async ({ body }, request) => {
    const invitation = await nodeAdmin().invite(body.replace, await confirmedActor(request, body.password));
    if (config.admin?.meshDir !== undefined) assertKeyNotReplaced(config.admin.meshDir, config.siteKey);
    return invitation;
  });
  route(NODES.remove, async ({ body }, request) => {
    nodeAdmin().startRemoval(body.names, body.accepted, await confirmedActor(request, body.password));
    return { gateway: config.id };
  });
  route(NODES.removal, () => ({ removal: nodeAdmin().removal }));
}
