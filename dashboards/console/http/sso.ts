import { randomBytes } from 'node:crypto';
import type { FastifyPluginAsync, FastifyReply } from 'fastify';
import { escapeHtml } from '../../../core/base/bytes/index.ts';
import { codeOf, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { type Clock, waitAtMost } from '../../../core/base/time/index.ts';
import { SSO, SSO_CALLBACK_PATH } from '../../../core/operations/sso.ts';
import type { GatewayClient } from '../feed/gateways.ts';
import { throttled } from '../feed/throttled.ts';
import { cookieIn, setCookie } from './cookies.ts';
import type { ProxySettings } from './entry.ts';
import type { Login } from './login.ts';
import { pageUrlOf } from './page-url.ts';
import { SCOPE } from './scopes.ts';

const COOKIE = 'lattice_sso';
const BEGIN_PATH = '/login/sso';
export const SSO_PATHS = [BEGIN_PATH, SSO_CALLBACK_PATH];
const ATTEMPT_S = 15 * 60;
const IN_FLIGHT_MAX = 16;
const UNAVAILABLE = 'Single sign-on is unavailable right now. Try again later, or use a password.';
/** How long the login page waits for the provider's name, so that a slow gateway does not hold up the password form. */
const BUTTON_WAIT_MS = 1_000;

interface Parts {
  gateways: Pick<GatewayClient, 'read'>;
  settings: ProxySettings;
  login: Login;
  clock: Clock;
}

/** Makes the login page's link to the provider. It leads to the public URL, since the provider returns there. */
export function ssoButton({ gateways, settings, clock }: Parts): (next: string) => Promise<string> {
  let name: string | undefined;
  const refresh = throttled(clock, async () => ({ name } = await gateways.read(SSO.button)));
  return async (next) => {
    const publicUrl = settings.current?.publicUrl;
    if (publicUrl === undefined) return '';
    await waitAtMost(clock, BUTTON_WAIT_MS, refresh());
    const url = `${publicUrl}${BEGIN_PATH}?${new URLSearchParams({ next })}`;
    return name ? `<p><a class="quiet" href="${escapeHtml(url)}">Log in with ${escapeHtml(name)}</a></p>` : '';
  };
}

/** Sends the browser to the provider, and opens a session when it returns. A cookie ties the two steps to one browser. */
export function ssoRoutes({ gateways, settings, login }: Parts): FastifyPluginAsync {
  const isSecure = (): boolean => settings.current?.publicUrl?.startsWith('https:') === true;
  const cookie = (value: string, maxAgeS: number): string => setCookie(COOKIE, value, maxAgeS, isSecure());
  let inFlight = 0;
  /** Runs a gateway call for single sign-on. Any failure becomes AUTH_FAILED, for which the server shows the password form. */
  async function step<T>(call: () => Promise<T>): Promise<T> {
    try {
      if (++inFlight > IN_FLIGHT_MAX) throw new Error(UNAVAILABLE);
      return await call();
    } catch (error) {
      // Other errors can name the site's addresses, and this visitor is not logged in.
      throw new LatticeError('AUTH_FAILED', /^(SSO_|USAGE)/.test(codeOf(error)) ? messageOf(error) : UNAVAILABLE);
    } finally {
      inFlight--;
    }
  }
  async function begin(reply: FastifyReply, next: string, omitsGroupsScope?: true) {
    const verifier = randomBytes(32).toString('base64url');
    const { url } = await step(() => gateways.read(SSO.begin, { body: { verifier, omitsGroupsScope } }));
    const attempt = cookie(`${verifier}.${next}${omitsGroupsScope ? '.retry' : ''}`, ATTEMPT_S);
    return reply.removeHeader('set-cookie').header('set-cookie', attempt).redirect(url, 303);
  }
  return async (app) => {
    app.get<{ Querystring: { next?: unknown } }>(BEGIN_PATH, SCOPE.open, ({ query }, reply) =>
      begin(reply, Buffer.from(pageUrlOf(query.next)).toString('base64url')),
    );
    app.get(SSO_CALLBACK_PATH, SCOPE.open, async (request, reply) => {
      const attempt = cookieIn(request.headers.cookie, COOKIE, isSecure());
      const [, verifier, next = '', retry] = /^([\w-]{43})\.([\w-]*)(\.retry)?/.exec(attempt) ?? [];
      if (!verifier) throw new LatticeError('AUTH_FAILED', 'This login has expired, or began in another browser.');
      reply.header('set-cookie', cookie('', 0));
      const body = { verifier, search: new URL(request.url, 'http://console').search };
      const account = await step(() => gateways.read(SSO.finish, { body })).catch((error: unknown) => {
        // Ignores the provider's `invalid_scope` error once, to retry below. A forged callback cannot cause that retry, since the gateway
        // reports the provider's error only if the callback's OAuth `state` matches this login.
        if (retry || !messageOf(error).includes('failed: invalid_scope.')) throw error;
      });
      // Retries without the `groups` scope. A provider can offer it without granting it to this client, and may send the groups anyway.
      if (!account) return begin(reply, next, true);
      const { username, updatedMs } = account;
      request.entry.isSecure ||= isSecure();
      await login.open(request, reply, username, { updatedMs });
      return reply.redirect(pageUrlOf(Buffer.from(next, 'base64url').toString()), 303);
    });
  };
}
