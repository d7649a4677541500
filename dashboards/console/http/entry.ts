import { isIP } from 'node:net';
import type { FastifyInstance, FastifyReply, FastifyRequest, FastifyServerOptions } from 'fastify';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { isExposed, isForwarded, isLocalRequest, isTrustedProxy, type Peer } from '../../../core/net/http/index.ts';
import { isWildcard, linkBase, parseHost, tlsUrl } from '../../../core/net/index.ts';
import { withoutBase } from '../model/base-path.ts';
import { rebaseHtml } from './html.ts';

/*
 * The console cannot always detect a reverse proxy: one that strips the public URL's path prefix (such as `/lattice`) and adds no header
 * looks like a browser on this machine. So the console adds the prefix to every URL that it generates, and serves every route both with and
 * without the prefix. Once a public URL or a trusted proxy is configured, it treats no request as local.
 */

const LOCAL_NAMES = ['localhost', '127.0.0.1', '[::1]'];

/** How a request reached the console. */
export interface Entry {
  /** Whether the browser uses HTTPS. */
  isSecure: boolean;
  /** Whether the request has crossed the network unencrypted, although this port has TLS. */
  isExposed: boolean;
  /** Whether a reverse proxy seems to have sent it. */
  isProxied: boolean;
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

interface EntryOptions {
  names: readonly string[];
  settings: ProxySettings;
  /** Whether the listener has a certificate. */
  hasTls: boolean;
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
export function checkEntry(app: FastifyInstance, options: EntryOptions): void {
  const { names, settings, hasTls } = options;
  app.decorateRequest('entry');
  app.addHook('onRequest', async (request, reply) => {
    // A socket forgets its addresses when it closes. Without them, the request would seem to come from another machine, which ends its session.
    const { remoteAddress, localAddress, encrypted }: Peer = request.socket;
    if (remoteAddress === undefined) return void reply.hijack().raw.destroy();
    if (request.url !== '/health' || !isKnownHost(request.headers.host, names)) await settings.refresh();
    if (request.url === withoutBase(baseOf(settings), request.originalUrl)) {
      request.entry = entryOf(request, { remoteAddress, localAddress, encrypted }, options);
      return;
    }
    // The request was routed with outdated proxy settings, so it is routed again.
    reply.hijack();
    app.routing(Object.assign(request.raw, { url: request.originalUrl }), reply.raw);
  });
  app.addHook('onSend', ({ socket }, reply, payload, done) => {
    const publicUrl = settings.current?.publicUrl;
    if (publicUrl === undefined) return done();
    const [base, location] = [baseOf(settings), String(reply.getHeader('location'))];
    if (location.startsWith('/')) reply.header('location', base + location);
    const isPage = typeof payload === 'string' && String(reply.getHeader('content-type')).startsWith('text/html');
    const own = hasTls && socket.localPort ? `https://localhost:${socket.localPort}` : undefined;
    done(null, isPage ? rebaseHtml(payload, base, linkBase(publicUrl, own) ?? publicUrl) : payload);
  });
}

/**
 * Sends a browser to the same host and port over TLS. They are those of its own address bar, which differ from the listener's behind a
 * container's published port. Throws TLS_REQUIRED for a program, which would follow the redirect and never learn of its mistake.
 */
export function redirectToTls(request: FastifyRequest, reply: FastifyReply): FastifyReply {
  if (request.entry.isProxied) {
    const advice = `If that is your reverse proxy, run: lattice site set --trusted-proxy ${request.ip.replace(/^::ffff:/, '')}`;
    throw new LatticeError('TLS_REQUIRED', `Another machine forwarded this request without encryption. ${advice}`);
  }
  const origin = tlsUrl(`http://${request.headers.host}`);
  if (!['GET', 'HEAD'].includes(request.method) || request.url.startsWith('/api/'))
    throw new LatticeError('TLS_REQUIRED', `This connection is not encrypted. Open ${origin} instead.`);
  return reply.redirect(origin + request.originalUrl, 307);
}

function entryOf(request: FastifyRequest, peer: Peer, { names, hasTls, settings: { current } }: EntryOptions): Entry {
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
    isExposed: hasTls && isExposed(peer, current?.trustedProxies ?? []),
    isProxied: isProxied || (isPublic && url.protocol === 'https:'),
    isLocal: url === null && current?.trustedProxies.length === 0 && isLocalRequest(request.raw),
    warning: url === null && isProxied && hasOwnPort ? advice : undefined,
  };
}

/**
 * Checks the Host header, against DNS rebinding. A wildcard address in `names` admits every IP address: the machine's addresses
 * can change, and rebinding needs a name.
 */
export function isKnownHost(hostHeader: string | undefined, names: readonly string[]): boolean {
  const host = hostNameOf(hostHeader ?? '');
  if (host === undefined) return false;
  if (names.some(isWildcard) && isIP(parseHost(host) ?? '') !== 0) return true;
  return [...LOCAL_NAMES, ...names.map((name) => name.toLowerCase())].includes(host);
}

/** CSRF check. Browsers send Origin with every POST; clients such as curl send none, and carry no cookie to abuse. */
export function isSameOrigin(originHeader: string | undefined, hostHeader: string | undefined): boolean {
  if (originHeader === undefined) return true;
  return URL.canParse(originHeader) && new URL(originHeader).host === (hostHeader ?? '').toLowerCase();
}

function hostNameOf(hostHeader: string): string | undefined {
  return /^(\[[0-9a-f:.]+\]|[a-z0-9._-]+)(?::\d{1,5})?$/.exec(hostHeader.toLowerCase())?.[1];
}
