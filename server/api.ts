import Fastify, { type FastifyInstance, type FastifyRequest } from 'fastify';
import { z } from 'zod';
import type { AccountDirectory } from '../core/auth/index.ts';
import { Authenticator } from '../core/auth/index.ts';
import { codeOf, LatticeError, messageOf } from '../core/base/errors/index.ts';
import { listenError } from '../core/base/process/index.ts';
import { systemClock as clock } from '../core/base/time/index.ts';
import type { Operation } from '../core/clients/gateway-client/index.ts';
import { announceProtocol, isLocalRequest, letReadersIn, limitBodyNesting } from '../core/net/http/index.ts';
import { hostOf } from '../core/net/index.ts';
import { peerKeyPin } from '../core/net/links/index.ts';
import { PROTOCOL_HEADER, PROTOCOL_VERSION, protocolIn } from '../core/protocol/versions.ts';
import { followAccounts } from '../core/site/accounts/index.ts';
import { accountsOf, assertKeyNotReplaced, brokerUrlsOf, tlsOf } from '../core/site/local-mesh/index.ts';
import { VERSION } from '../core/version.ts';
import type { Act } from '../gateway/cluster/audit-log/index.ts';
import { Admission } from './admission.ts';
import { nodeFile } from './folder.ts';
import { unmapped } from './health-checks.ts';
import {
  joinRequestSchema,
  offlineRequestSchema,
  openTokensRequestSchema,
  removeRequestSchema,
  type Sync,
  syncSchema,
  tokenRequestSchema,
} from './messages.ts';
import { unreachableFinding } from './one-way-peers.ts';
import { NODE_API } from './operations.ts';
import type { NodeSetup } from './plan.ts';
import { partConfigs, siteLayout } from './plan.ts';
import { refuse } from './refuse.ts';
import { activeNodes, type NodeRecord, nodeName, portsOf } from './roster.ts';
import { upgradeFindings } from './site-network.ts';
import type { SiteNode } from './site-node.ts';

const CONNECTIONS_MAX = 256;
const REQUEST_TIMEOUT_MS = 10_000;

/** Runs an action with an entry in the site's audit log, written through any gateway. */
export type Audited = <T>(act: Act, action: () => Promise<T>) => Promise<T>;

/** Starts a node's HTTPS API. A joining node authenticates with its token, a peer with its certificate, a user with a password. */
export async function startNodeApi(
  node: SiteNode,
  audited: Audited,
): Promise<{ admission: Admission; stop(): Promise<void> }> {
  const { setup, tls, log } = node;
  const layout = siteLayout(setup);
  const authenticator = new Authenticator({
    accounts: accountsOf(setup.secrets),
    get siteKey() {
      return setup.secrets.siteKey;
    },
    clock,
  });
  const admission = new Admission(node, authenticator.directory);
  const accounts = followAccounts({
    site: layout.site,
    get siteKey() {
      return setup.secrets.siteKey;
    },
    previousSiteKeys: setup.secrets.previousSiteKeys,
    directory: authenticator.directory,
    get brokers() {
      return brokerUrlsOf(siteLayout(setup));
    },
    get tls() {
      return tlsOf(siteLayout(setup), setup.dataDir);
    },
    dataDir: nodeFile(setup.dataDir, ''),
    clock,
    log,
  });
  const app = Fastify({
    https: {
      ...tls,
      minVersion: 'TLSv1.3',
      requestCert: true,
      rejectUnauthorized: false,
      handshakeTimeout: REQUEST_TIMEOUT_MS,
    },
    requestTimeout: REQUEST_TIMEOUT_MS,
    forceCloseConnections: true,
  });
  app.server.maxConnections = CONNECTIONS_MAX;
  announceProtocol(app);
  limitBodyNesting(app);
  app.setErrorHandler((error: Error & { statusCode?: number }, _request, reply) => {
    if (error instanceof z.ZodError) return reply.code(400).send({ code: 'USAGE', detail: z.prettifyError(error) });
    const status = error instanceof LatticeError ? 403 : (error.statusCode ?? 500);
    return reply.code(status).send({ code: codeOf(error), detail: messageOf(error) });
  });

  app.get('/v1/ca', ({ ip }) => ({ ca: tls.ca, clientAddress: unmapped(ip) }));
  app.get('/v1/health', ({ ip, socket }, reply) => {
    const pin = peerKeyPin(socket);
    const isPeer = node.setup.state.nodes.some(({ keyPin }) => keyPin === pin);
    const reason = node.parts.checkHealth(isPeer ? 'peer' : `balancer ${unmapped(ip)}`);
    return reply.code(reason === undefined ? 200 : 503).send({ ok: reason === undefined, reason });
  });
  app.register(async (nodes: FastifyInstance) => {
    nodes.addHook('onRequest', async ({ headers }) => {
      const protocol = protocolIn(headers[PROTOCOL_HEADER]);
      // A node shows only the errors whose code it knows, and every version knows that of `refuse`.
      if (protocol !== PROTOCOL_VERSION)
        refuse(
          `${nodeName(node.own)} runs Lattice ${VERSION}. Upgrade ${protocol < PROTOCOL_VERSION ? 'this machine' : 'it'} first.`,
        );
    });
    nodes.post(NODE_API.join.path, { config: { operation: NODE_API.join } }, ({ body, socket }) =>
      admission.join(joinRequestSchema.parse(body), unmapped(socket.localAddress)),
    );
    nodes.post('/v1/join/offline', ({ body }) => admission.offline(offlineRequestSchema.parse(body).secret));
    nodes.post('/v1/sync', (request) => exchangeRoster(node, request));
    nodes.post('/v1/sync/tokens', (request) => {
      if (callerOf(node, request).isRemoved) throw new LatticeError('AUTH_FAILED', 'This node was removed.');
      return admission.openTokens(openTokensRequestSchema.parse(request.body).revoke);
    });
  });
  app.register(async (users: FastifyInstance) => {
    refuseReplacedLogins(users, setup, authenticator.directory);
    letReadersIn(users, authenticator, '');
    users.addHook('onRequest', async ({ method, identity }) => {
      if (method !== 'GET' && identity?.role !== 'operator')
        throw new LatticeError('AUTH_FAILED', 'Only an operator may add or remove nodes.');
    });
    users.get('/v1/nodes', async () => {
      const nodes = await node.list();
      const unreachable = nodes.flatMap(({ name, address, unreachableFrom: from }) =>
        from ? unreachableFinding(name, hostOf(`https://${address}`), from) : [],
      );
      const warnings = [...unreachable, ...upgradeFindings('The node that responded', nodes)].map(
        ({ reason }) => reason,
      );
      return { nodes, floatingAddress: setup.state.floating?.address, warnings };
    });
    const change = <Body extends Act['details']>(
      operation: Operation & { audit: string },
      schema: z.ZodType<Body>,
      action: (body: Body, user: string) => Promise<unknown>,
    ) =>
      users.post(operation.path, { config: { operation } }, async (request) => {
        const gateway = partConfigs(setup).gateway ?? setup.settings.sections['gateway'];
        if (operation.access === 'admin' && Object(gateway?.['admin']).localOnly && !isLocalRequest(request.raw))
          refuse(`${nodeName(node.own)} has admin.localOnly set; run this command on its machine.`);
        const body = schema.parse(request.body);
        // Waits for a gateway that is restarting.
        await node.apply();
        const by = request.identity?.username ?? '';
        const run = () => action(body, by);
        return (
          node.parts.requestAudit?.around(request, body, run) ??
          audited({ act: operation.audit, details: { ...body, by } }, run)
        );
      });
    change(NODE_API.createToken, tokenRequestSchema, ({ ttlMs }, user) => admission.createToken(ttlMs, user));
    change(NODE_API.remove, removeRequestSchema, async ({ names, force }) => {
      const risks = await admission.remove(names, force);
      return { nodes: await node.list(), risks };
    });
  });

  const [host, port] = [setup.network.bindAddress, portsOf(node.own).api];
  await app.listen({ host, port }).catch((error: unknown) => {
    throw listenError(error, host, port);
  });
  accounts.start();
  return {
    admission,
    async stop() {
      await Promise.all([accounts.stop(), app.close()]);
    },
  };
}

function callerOf(node: SiteNode, { socket }: FastifyRequest): NodeRecord {
  const keyPin = peerKeyPin(socket);
  const caller = node.setup.state.nodes.find((each) => each.keyPin === keyPin);
  if (caller !== undefined) return caller;
  throw new LatticeError('AUTH_FAILED', 'A node certificate with a key in the roster is required.');
}

async function exchangeRoster(node: SiteNode, request: FastifyRequest): Promise<Sync> {
  const [{ state }, caller] = [node.setup, callerOf(node, request)];
  const sync = syncSchema.parse(request.body);
  const { siteId, nodes, keys, store, floating } = sync;
  if (siteId !== state.siteId) throw new LatticeError('AUTH_FAILED', 'This node belongs to another site.');
  if (caller.isRemoved) return { ...node.status(), nodes: [caller] };
  if (!sync.isReconfiguring) node.noteCall(caller);
  await node.merge(nodes, floating);
  // Check membership again after each await, because the caller may be removed meanwhile.
  const isMember = (): boolean => activeNodes(node.setup.state.nodes).some(({ number }) => number === caller?.number);
  if (isMember()) await node.keys.refresh(keys);
  if (isMember()) await node.followStore(store);
  if (!isMember()) return node.status();
  return { ...node.status(), ...node.secrets(), connections: node.floating.connectionsFor(sync) };
}

/**
 * A node's API does not restart for a new site key. These hooks keep a login from before the change from getting a token that is valid
 * after it. Add them before the hook that authenticates.
 */
function refuseReplacedLogins(app: FastifyInstance, setup: NodeSetup, directory: AccountDirectory): void {
  const before = new WeakMap<FastifyRequest, { siteKey: string; replaced: string[] }>();
  app.addHook('onRequest', async (request) => {
    // A built-in user's new password arrives with the key, and its account record some seconds later.
    const replaced = accountsOf(setup.secrets).flatMap(({ username, updatedMs = 0 }) =>
      updatedMs > directory.updatedMs(username) ? username : [],
    );
    before.set(request, { siteKey: setup.secrets.siteKey, replaced });
  });
  app.addHook('preHandler', async (request) => {
    if (before.get(request)?.replaced.includes(request.identity?.username ?? ''))
      throw new LatticeError('AUTH_FAILED', 'The password has just been replaced.');
  });
  app.addHook('preSerialization', async (request, { statusCode }) => {
    if (statusCode === 200 && request.method !== 'GET')
      assertKeyNotReplaced(setup.dataDir, before.get(request)?.siteKey);
  });
}
