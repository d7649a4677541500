import Fastify, { type FastifyInstance, type FastifyReply, type FastifyRequest } from 'fastify';
import type { Logger } from 'pino';
import { z } from 'zod';
import { equalSecrets, LOGIN_LINK_USER } from '../../../core/auth/index.ts';
import { escapeHtml } from '../../../core/base/bytes/index.ts';
import { codeOf, type ErrorCode, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import { announceProtocol, limitBodies, quotasOf } from '../../../core/net/http/index.ts';
import { deviceFilterSchema } from '../../../core/operations/device-view.ts';
import { DEVICE_SORTS } from '../../../core/protocol/devices/listing.ts';
import { isMeshName } from '../../../core/protocol/index.ts';
import type { BoardFeed } from '../feed/boards.ts';
import type { Demand } from '../feed/demand.ts';
import type { GatewayClient } from '../feed/gateways.ts';
import type { Poller } from '../feed/poller.ts';
import type { SiteFeed } from '../feed/sites.ts';
import type { StoreReader } from '../feed/store.ts';
import type { Views } from '../feed/views.ts';
import { LINK_HEADER, WALL_PATH } from '../model/boards.ts';
import { FAULTS_PATH } from '../model/faults.ts';
import type { MeshModel } from '../model/mesh-model.ts';
import { type ApiFault, DEVICE_SHOWS, type MeshSnapshot } from '../model/types.ts';
import { accountRoutes } from './account.ts';
import { type Asset, loadAssets, loadScript } from './assets.ts';
import { admitLink } from './boards.ts';
import { checked } from './checked.ts';
import { checkEntry, type ProxySettings, proxyOptions, redirectToTls } from './entry.ts';
import { forwardRoutes } from './forward.ts';
import { historyRoutes, siteQuery } from './history.ts';
import { errorPage } from './html.ts';
import { type Login, LoginThrottled, type User } from './login.ts';
import { isPagePath, pageUrlOf, servesPage } from './page-url.ts';
import { reportRoute } from './report.ts';
import { SCOPE, viewerOf } from './scopes.ts';
import type { Sessions } from './sessions.ts';
import { SSO_PATHS, ssoButton, ssoRoutes } from './sso.ts';
import { STREAMS_MAX, StreamHub } from './stream.ts';

const BODY_BYTES_MAX = 4 * 1024;
const ROWS_MAX = 1_000;
const ROWS_DEFAULT = 200;
/** How long a response waits for the devices. A page gives up on a stream after 5 s, and reports a late snapshot after 10 s. */
const WAIT_MS = { stream: 2_000, snapshot: 8_000 };

/** The paths that need neither a login nor TLS: the health check, the HTML shell of a shared board (which contains no data), and assets. */
const PUBLIC_PATHS: readonly string[] = [
  '/health',
  '/style.css',
  '/icon.svg',
  '/icon.png',
  '/manifest.json',
  WALL_PATH,
  '/wall.js',
];
const LOGIN_PATHS: readonly string[] = ['/login', ...SSO_PATHS, '/invite', '/login/recover'];

const listQuery = z.object({
  query: z.string().max(200).default('').describe('Words, then terms such as `type=freezer`.'),
  location: z.string().max(200).optional().describe('Blank for the devices without one.'),
  battery: deviceFilterSchema.shape.battery,
  show: z.enum(DEVICE_SHOWS).default('all'),
  tests: z.enum(['omit', 'last']).optional().describe('Where to list simulated devices without a location.'),
  limit: z.coerce.number().int().min(1).max(ROWS_MAX).default(ROWS_DEFAULT),
  ids: z.string().max(2_000).optional(),
  offset: z.coerce.number().int().min(0).default(0),
  sort: z.enum(DEVICE_SORTS).default('id'),
  order: z.enum(['asc', 'desc']).default('asc'),
});
export const devicesQuery = listQuery.extend(siteQuery.shape);
const deviceName = z.string().refine(isMeshName, 'not a valid device name');
export const streamQuery = listQuery.extend({
  device: deviceName.optional(),
  limit: z.coerce.number().int().min(0).max(ROWS_MAX).default(ROWS_DEFAULT),
  fleet: z.literal('omit').optional().describe('List no devices if they would not fit on Home.'),
});
export const loginForm = z.object({
  username: z.string().max(64),
  password: z.string().max(256),
  stay: z.string().optional(),
});

const STATUS_OF: Partial<Record<ErrorCode, number>> = {
  COORDINATION_UNAVAILABLE: 503,
  AUTH_REQUIRED: 401,
  AUTH_FAILED: 401,
  AUTH_THROTTLED: 429,
  REFUSED_FOR_SAFETY: 403,
  TLS_REQUIRED: 403,
  OUT_OF_SCOPE: 403,
  OPERATOR_REQUIRED: 403,
  DEMO_FAULT_REFUSED: 409,
  SETTINGS_NOT_LOADED: 503,
  CONNECTIONS_EXHAUSTED: 503,
  USAGE: 400,
  ACCOUNT_EXISTS: 409,
  UNREACHABLE: 404,
  SITE_NOT_FOUND: 404,
  QUOTA_EXCEEDED: 429,
  STORE_UNREACHABLE: 502,
  STORE_AUTH: 502,
  QUERY_SYNTAX: 502,
};

export interface ConsoleServerOptions {
  site: string;
  names: readonly string[];
  hasTls: boolean;
  model: MeshModel;
  store: StoreReader;
  poller: Pick<Poller, 'refresh'>;
  demand: Pick<Demand, 'use'>;
  views: Views;
  gateways: Pick<GatewayClient, 'send' | 'open' | 'read'>;
  boards: Pick<BoardFeed, 'ofLink'>;
  sites: SiteFeed;
  settings: ProxySettings;
  login: Login;
  sessions: Sessions;
  clock: Clock;
  log: Logger;
}

export function consoleServer(options: ConsoleServerOptions): { app: FastifyInstance; streams: StreamHub } {
  const { model, demand, views, login, sessions, settings, clock, log } = options;
  const assets = loadAssets();
  const button = ssoButton(options);
  const sendLogin = async (request: FastifyRequest, reply: FastifyReply, message = request.entry.warning ?? '') => {
    const next = nextPageOf(request);
    return sendHtml(
      reply,
      loginPage(assets, options.site, message, next)
        .split('<!--SSO-->')
        .join(await button(next)),
    );
  };
  const headers = securityHeaders();
  const streams = new StreamHub(views, clock);
  const csrfTokenOf = ({ user, headers }: FastifyRequest): string =>
    sessions.csrfToken((user as User).username, headers.cookie);
  // Requests are not logged: the login link's URL contains its token.
  const app = Fastify({
    logger: false,
    bodyLimit: BODY_BYTES_MAX,
    forceCloseConnections: true,
    ...proxyOptions(settings),
  });
  announceProtocol(app);
  app.addContentTypeParser('application/x-www-form-urlencoded', { parseAs: 'string' }, (_request, body, done) => {
    done(null, Object.fromEntries(new URLSearchParams(String(body))));
  });

  app.addHook('onRequest', async (_request, reply) => void reply.headers(headers));
  checkEntry(app, options);
  app.decorateRequest('user', undefined);
  app.addHook('onRequest', async (request, reply) => {
    const isChange = request.method !== 'GET' && request.method !== 'HEAD';
    // Drops a `site` parameter that names the console's own site, so that route handlers can treat any `site` as a remote one.
    const query = request.query as { site?: unknown };
    if (query.site === options.site) delete query.site;
    const { isExposed, isProxied } = request.entry;
    // A cookie that has crossed the network unencrypted is no longer a secret.
    if (isExposed && !isProxied && sessions.isSigned(request.headers.cookie))
      reply.header('set-cookie', await sessions.close(request.headers.cookie));
    if (PUBLIC_PATHS.includes(pathOf(request))) return;
    if (LOGIN_PATHS.includes(pathOf(request))) return isExposed ? redirectToTls(request, reply) : undefined;
    // Like a reader's program, a wall tablet may do without TLS: nobody is there to accept a certificate.
    if (request.headers[LINK_HEADER] !== undefined) return admitLink(options.boards, request);
    const isProgram = request.headers.authorization && !request.headers.cookie && !isPagePath(pathOf(request));
    if (isExposed && !isProgram) return redirectToTls(request, reply);
    const token = z.object({ token: z.string() }).safeParse(request.query);
    if (!isChange && isPagePath(pathOf(request)) && token.success) {
      if (!login.isToken(token.data.token)) {
        throw new LatticeError(
          'AUTH_FAILED',
          'This login link is invalid or has expired. For a new one, run: lattice credentials',
        );
      }
      await login.open(request, reply, LOGIN_LINK_USER);
      return reply.redirect(pageUrlOf(request.url), 303);
    }
    request.user = await login.userOf(request, reply);
    if (request.user === undefined) throw new LatticeError('AUTH_REQUIRED', 'Log in first.');
    // Every change needs a CSRF token except logout, which is a plain HTML form.
    const needsToken = isChange && pathOf(request) !== '/logout';
    if (needsToken && !equalSecrets(String(request.headers['x-csrf-token']), csrfTokenOf(request))) {
      throw new LatticeError('REFUSED_FOR_SAFETY', 'The x-csrf-token header is missing or outdated; reload the page.');
    }
    return undefined;
  });

  limitBodies(app, ({ user }) => user?.username);
  const pages = quotasOf(app).of('event streams', STREAMS_MAX);

  app.setErrorHandler((error, request, reply) => {
    const fault = faultOf(error);
    if (fault.status >= 500)
      log.warn({ path: pathOf(request), code: fault.code, err: messageOf(error) }, 'request failed');
    reply.code(fault.status);
    if (error instanceof LoginThrottled) reply.header('retry-after', error.retryAfterS);
    if (!pathOf(request).startsWith('/api/') && request.headers.accept?.includes('text/html')) {
      if (![401, 429].includes(fault.status)) return sendHtml(reply, errorPage(fault.message));
      return sendLogin(request, reply, fault.code === 'AUTH_REQUIRED' ? undefined : fault.message);
    }
    const { code, message, remedy, facts } = fault;
    return reply.send({ code, message, remedy, facts } satisfies ApiFault);
  });
  app.setNotFoundHandler(() => {
    throw new LatticeError('UNREACHABLE', 'Not found.');
  });

  app.get('/health', async () => ({ status: 'ok', requestsRefused: quotasOf(app).refusedTotal || undefined }));
  app.get('/login', async (request, reply) => sendLogin(request, reply));
  app.post('/login', async (request, reply) => {
    const form = checked(loginForm, request.body);
    const username = await login.withPassword(request, form.username, form.password);
    await login.open(request, reply, username, { isLong: form.stay !== undefined });
    return reply.redirect(nextPageOf(request), 303);
  });
  app.post('/logout', SCOPE.open, async ({ headers }, reply) =>
    reply.header('set-cookie', await sessions.close(headers.cookie)).redirect('/login', 303),
  );
  for (const route of ['/', '/*'])
    app.get(route, SCOPE.open, async (request, reply) =>
      servesPage(pathOf(request), request.headers.accept)
        ? sendHtml(reply, (assets.get('/index.html') as Asset).body)
        : reply.callNotFound(),
    );
  // A shared board's page omits the web app manifest. With it, a shortcut on a phone's home screen would open the console's start page,
  // which needs a login, instead of the board.
  const wall = (assets.get('/index.html') as Asset).body.replace(/<link rel="manifest".*/, '');
  app.get(WALL_PATH, SCOPE.open, async (_request, reply) => sendHtml(reply, wall.replace('/app.js', '/wall.js')));
  for (const path of ['/app.js', '/wall.js'])
    app.get(path, SCOPE.open, async (request, reply) => sendAsset(request, reply, await loadScript()));
  for (const [path, asset] of assets) {
    if (!path.endsWith('.html')) app.get(path, SCOPE.open, async (request, reply) => sendAsset(request, reply, asset));
  }

  app.get('/api/session', SCOPE.open, async (request) => ({
    ...request.user,
    csrfToken: csrfTokenOf(request),
    hasFaults: app.hasRoute({ method: 'POST', url: FAULTS_PATH }) || undefined,
  }));
  void app.register(forwardRoutes(options.gateways));
  reportRoute(app, options.gateways);
  app.get('/api/mesh', SCOPE.filter, async (request): Promise<MeshSnapshot> => {
    const [view, viewer] = [checked(streamQuery, request.query), viewerOf(request)];
    await Promise.all([views.load(view, viewer, WAIT_MS.snapshot), options.poller.refresh()]);
    return { matched: 0, rows: [], ...views.snapshot(view, viewer) };
  });
  app.get('/api/devices', SCOPE.filter, async (request) => {
    const { site, ...view } = checked(devicesQuery, request.query);
    if (site === undefined) return views.list(view, viewerOf(request));
    if (view.battery) throw new LatticeError('USAGE', "A hub cannot filter a connected site's devices by battery.");
    return (await options.sites.read(site, request.user?.scope)).list(view);
  });
  app.get('/api/clock-offsets', async () => {
    await demand.use();
    return model.clockOffsets.snapshot(clock.wallMs());
  });
  void app.register(accountRoutes(options, assets));
  void app.register(ssoRoutes(options));
  void app.register(historyRoutes(options));
  app.get('/api/stream', SCOPE.filter, async (request, reply) => {
    const [view, viewer] = [checked(streamQuery, request.query), viewerOf(request)];
    await Promise.all([views.load(view, viewer, WAIT_MS.stream), options.poller.refresh()]);
    if (!pages.takeUntilClosed(reply.raw, request.user?.username ?? request.ip))
      throw new LatticeError('CONNECTIONS_EXHAUSTED', 'Too many pages are open.');
    reply.hijack();
    streams.open(reply.raw, view, viewer, headers);
  });
  return { app, streams };
}

function faultOf(error: unknown): ApiFault & { status: number } {
  if (error instanceof LatticeError) {
    return {
      status: STATUS_OF[error.code] ?? 500,
      code: error.code,
      message: error.message,
      remedy: error.remedy,
      facts: error.facts,
    };
  }
  const status = typeof error === 'object' && error !== null && 'statusCode' in error ? Number(error.statusCode) : 500;
  const code = status < 500 ? 'USAGE' : codeOf(error);
  const fault = new LatticeError(code, status < 500 ? messageOf(error) : 'Internal error; see the console log.');
  return { status, code, message: fault.message, remedy: fault.remedy };
}

function pathOf(request: FastifyRequest): string {
  return request.url.split('?', 1)[0] as string;
}

function nextPageOf(request: FastifyRequest): string {
  return pageUrlOf(pathOf(request) === '/login' ? (request.query as { next?: unknown }).next : request.url);
}

function sendHtml(reply: FastifyReply, html: string): FastifyReply {
  return reply.type('text/html; charset=utf-8').send(html);
}

function sendAsset(request: FastifyRequest, reply: FastifyReply, asset: Asset): FastifyReply {
  reply.header('cache-control', 'no-cache').header('etag', asset.etag);
  if (request.headers['if-none-match'] === asset.etag) return reply.code(304).send();
  const { contentType, body } = asset;
  return reply.type(contentType).send(contentType === 'image/png' ? Buffer.from(body, 'base64') : body);
}

function loginPage(assets: ReadonlyMap<string, Asset>, site: string, message: string, next: string): string {
  const action = next === '/' ? '/login' : `/login?${new URLSearchParams({ next })}`;
  const html = (assets.get('/login.html') as Asset).body.replace('action="/login"', `action="${action}"`);
  const filled: Record<string, string> = { SITE: site, MESSAGE: message };
  return html.replace(/\{\{(SITE|MESSAGE)\}\}/g, (_, key: string) => escapeHtml(filled[key] ?? ''));
}

/** Forbids external resources, inline code and framing (OWASP Secure Headers Project). */
function securityHeaders(): Record<string, string> {
  const policy = [
    "default-src 'none'",
    "script-src 'self'",
    "style-src 'self'",
    "img-src 'self'",
    "manifest-src 'self'",
    "connect-src 'self'",
    "form-action 'self'",
    "base-uri 'none'",
    "frame-ancestors 'none'",
  ];
  return {
    'content-security-policy': policy.join('; '),
    'x-content-type-options': 'nosniff',
    'x-frame-options': 'DENY',
    // With no-referrer, browsers send `Origin: null` and the login form would fail the origin check.
    'referrer-policy': 'same-origin',
    'cross-origin-opener-policy': 'same-origin',
    'cross-origin-resource-policy': 'same-origin',
    'cache-control': 'no-store',
  };
}
