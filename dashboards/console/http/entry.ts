import type { FastifyInstance, FastifyRequest, FastifyServerOptions } from 'fastify';
import { LatticeError } from '../../../core/errors/index.ts';
import { isForwarded, isLocalRequest, isTrustedProxy } from '../../../core/net/http/index.ts';
import { withoutBase } from '../model/base-path.ts';
import { rebaseHtml } from './html.ts';
import { isKnownHost, isSameOrigin } from './origin.ts';

/*
 * The console cannot always detect a reverse proxy: one that strips the public URL's path prefix (such as `/lattice`) and adds no header
 * looks like a browser on this machine. So the console adds the prefix to every URL that it generates, and serves every route both with and
 * without the prefix. Once a public URL or a trusted proxy is configured, it treats no request as local.
 */

/** How a request reached the console. */
export interface Entry {
  /** Whether the browser uses HTTPS. */
  isSecure: boolean;
  /** Whether the browser is certainly on this machine. */
  isLocal: boolean;
  /** Advice to show if a proxy has rewritten the Host header and no public URL is set, since a login would then fail the origin check. */
  warning: string | undefined;
}

declare module 'fastify' {
  interface FastifyRequest {
    entry: Entry;
  }
}

export interface ProxySettings {
  /** Undefined until it has loaded. */
  readonly current: { publicUrl?: string | undefined; trustedProxies: readonly string[] } | undefined;
  refresh(): Promise<unknown>;
}

const ADVICE = 'Behind a reverse proxy, set the public URL under Settings, or run: lattice site set --public-url URL';
const NOT_LOADED = 'The site settings, which hold the public URL, are not loaded yet; try again shortly.';

const baseOf = ({ current }: ProxySettings): string =>
  URL.parse(current?.publicUrl ?? '')?.pathname.replace(/\/$/, '') ?? '';

/** Fastify options that strip the public URL's path before routing, and take `request.ip` from a trusted proxy's X-Forwarded-For. */
export function proxyOptions(settings: ProxySettings): Pick<FastifyServerOptions, 'rewriteUrl' | 'trustProxy'> {
  return {
    rewriteUrl: ({ url = '/' }) => withoutBase(baseOf(settings), url),
    trustProxy: (address = '') => isTrustedProxy(settings.current?.trustedProxies ?? [], address),
  };
}

/** Refuses unknown hosts and origins, sets `request.entry`, and adds the public URL's path to redirects and pages. */
export function checkEntry(app: FastifyInstance, names: readonly string[], settings: ProxySettings): void {
  app.decorateRequest('entry');
  app.addHook('onRequest', async (request, reply) => {
    if (request.url !== '/health' || !isKnownHost(request.headers.host, names)) await settings.refresh();
    if (request.url === withoutBase(baseOf(settings), request.originalUrl)) {
      request.entry = entryOf(request, names, settings);
      return;
    }
    // The request was routed with outdated proxy settings, so it is routed again.
    reply.hijack();
    app.routing(Object.assign(request.raw, { url: request.originalUrl }), reply.raw);
  });
  app.addHook('onSend', (_request, reply, payload, done) => {
    const publicUrl = settings.current?.publicUrl;
    if (publicUrl === undefined) return done();
    const [base, location] = [baseOf(settings), String(reply.getHeader('location'))];
    if (location.startsWith('/')) reply.header('location', base + location);
    const isPage = typeof payload === 'string' && String(reply.getHeader('content-type')).startsWith('text/html');
    done(null, isPage ? rebaseHtml(payload, base, publicUrl) : payload);
  });
}

function entryOf(request: FastifyRequest, names: readonly string[], { current }: ProxySettings): Entry {
  const { host, origin } = request.headers;
  const url = URL.parse(current?.publicUrl ?? '');
  const advice = current === undefined ? NOT_LOADED : ADVICE;
  const refusal = (cause: string) => new LatticeError('REFUSED_FOR_SAFETY', `${cause} ${advice}`);
  if (!isKnownHost(host, url ? [...names, url.hostname] : names))
    throw refusal('The Host header is not allowed; see listen.names.');
  const isChange = request.method !== 'GET' && request.method !== 'HEAD';
  if (isChange && origin !== url?.origin && !isSameOrigin(origin, host))
    throw refusal('Cross-origin requests are not allowed.');
  const isProxied = isForwarded(request.raw);
  const hasOwnPort = host?.endsWith(`:${request.socket.localPort}`);
  const isPublic = url !== null && (isProxied || (host === url.host && !hasOwnPort));
  return {
    isSecure: (origin ?? (isPublic ? url.protocol : (request.protocol ?? ''))).startsWith('https'),
    isLocal: url === null && current?.trustedProxies.length === 0 && isLocalRequest(request.raw),
    warning: url === null && isProxied && hasOwnPort ? advice : undefined,
  };
}
