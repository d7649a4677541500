import type { FastifyPluginAsync, FastifyReply, FastifyRequest } from 'fastify';
import { z } from 'zod';
import { LoginThrottle } from '../../../core/auth/index.ts';
import { escapeHtml } from '../../../core/base/bytes/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { type Clock, waitAtMost } from '../../../core/base/time/index.ts';
import type { Input, Operation } from '../../../core/clients/gateway-client/index.ts';
import { quotasOf } from '../../../core/net/http/index.ts';
import { SETTINGS } from '../../../core/operations/settings.ts';
import { USERS } from '../../../core/operations/users.ts';
import type { GatewayClient } from '../feed/gateways.ts';
import type { Asset } from './assets.ts';
import { checked } from './checked.ts';
import { delegationOf, type Login, type User } from './login.ts';
import { SCOPE } from './scopes.ts';
import type { Sessions } from './sessions.ts';

const ACCEPTS_MAX = 8;
const UNITS_WAIT_MS = 2_000;

export const inviteQuery = z.object({ username: z.string().regex(/^[\w.-]{1,64}$/), code: z.string().max(64) });
export const inviteForm = z.object({ password: z.string().max(256), stay: z.string().optional() });
export const codeForm = inviteForm.extend({ code: inviteQuery.shape.code });
export const ownBody = USERS.addOwn.body.extend({ isLong: z.boolean().default(false) });
export const endBody = z.strictObject({ id: z.string().optional().describe('Default: all but the current one.') });

const INVITE = { op: USERS.accept, file: '/invite.html' };
const RECOVER = { op: USERS.recover, file: '/recover.html' };
type Form = typeof INVITE | typeof RECOVER;
type Parts = { site: string; gateways: Pick<GatewayClient, 'read'>; login: Login; sessions: Sessions; clock: Clock };

/** A user's own sessions, units and password, and the pages for an invitation and a recovery code. */
export function accountRoutes(
  { site, gateways, login, sessions, clock }: Parts,
  assets: ReadonlyMap<string, Asset>,
): FastifyPluginAsync {
  const write = <Op extends Operation>(op: Op, request: FastifyRequest, body: Input<Op, 'body'>) => {
    const user = { ...delegationOf(request), ...(request.user ?? ({ username: 'console', role: 'reader' } as const)) };
    return gateways.read(op, { user, body });
  };
  const page = (reply: FastifyReply, { file }: Form, value = '', message = '') => {
    const filled: Record<string, string> = { SITE: site, VALUE: value, MESSAGE: message };
    const html = (assets.get(file) as Asset).body.replace(/\{\{(\w+)\}\}/g, (_, key: string) =>
      escapeHtml(filled[key] ?? ''),
    );
    return reply.type('text/html; charset=utf-8').send(html);
  };
  const own = async ({ user, headers }: FastifyRequest) => {
    const { username } = user as User;
    await sessions.lists.flush(username);
    return { username, all: sessions.of(username), current: sessions.find(headers.cookie)?.entry };
  };

  return async (scope) => {
    // Responds with no choice of units if no gateway responds in time, since the page waits for this route before it opens. Default units
    // mislead nobody, because every value is shown with its unit.
    scope.get('/api/account/units', SCOPE.open, async (request) => {
      const [chosen, read] = [{}, gateways.read(SETTINGS.units, { user: delegationOf(request) })];
      const applied = read.then((body) => Object.assign(chosen, body));
      await waitAtMost(clock, UNITS_WAIT_MS, applied).catch(() => {});
      return chosen;
    });
    scope.get('/api/account/sessions', SCOPE.open, async (request) => {
      const { all, current } = await own(request);
      return all.map(({ id, browser, openedMs, isLong }) => ({
        id,
        browser,
        openedMs,
        isLong,
        isCurrent: id === current?.id,
      }));
    });
    scope.post('/api/account/sessions/end', SCOPE.open, async (request) => {
      const [{ id }, { username, all, current }] = [checked(endBody, request.body), await own(request)];
      const ended = all.filter((each) => (id === undefined ? each.id !== current?.id : each.id === id));
      return { isEverywhere: await sessions.end(username, ended) };
    });
    scope.post('/api/account/password', SCOPE.open, async (request, reply) => {
      const isLong = sessions.find(request.headers.cookie)?.entry.isLong ?? false;
      login.keepConnection(request);
      const body = checked(USERS.changePassword.body, request.body);
      const { updatedMs, missed } = await write(USERS.changePassword, request, body);
      await login.open(request, reply, (request.user as User).username, { isLong, updatedMs });
      return { missed };
    });

    scope.post('/api/account/own', async (request, reply) => {
      if (request.user?.role !== 'operator') throw new LatticeError('REFUSED_FOR_SAFETY', 'Only operators add users.');
      const { isLong, ...body } = checked(ownBody, request.body);
      const { updatedMs } = await write(USERS.addOwn, request, body);
      await login.open(request, reply, body.username, { isLong, updatedMs });
      return {};
    });

    const accepts = quotasOf(scope).of('invitations being accepted', ACCEPTS_MAX);
    /** Sets the password of a visitor who has an invitation code or a recovery code, and logs them in. */
    const redeem = async (
      request: FastifyRequest,
      reply: FastifyReply,
      form: Form,
      given: z.output<typeof codeForm> & { username?: string },
    ) => {
      const { stay, ...body } = given;
      if (!accepts.takeUntilClosed(reply.raw, request.ip))
        throw new LatticeError('CONNECTIONS_EXHAUSTED', 'Too many requests are in flight.');
      try {
        login.keepConnection(request);
        const { username = '', updatedMs, missed } = { ...body, ...(await write(form.op, request, body)) };
        await login.open(request, reply, username, { isLong: stay !== undefined, updatedMs });
        return reply.redirect(form === INVITE ? '/' : `/account?changed=${missed.length}`, 303);
      } catch (error) {
        if (!(error instanceof LatticeError)) throw error;
        const value = body.username ?? body.code;
        // Other errors can name the site's addresses, and this visitor is not logged in.
        if (!/^(ACCOUNT_|USAGE|REFUSED_)/.test(error.code))
          return page(reply.code(503), form, value, 'Lattice cannot change users right now. Try again later.');
        return page(reply.code(400), form, value, error.message);
      }
    };
    // GET only shows the form, and POST redeems the invitation. Otherwise a chat app would use it up by fetching the link for a preview.
    scope.get('/invite', SCOPE.open, async ({ query }, reply) =>
      page(reply, INVITE, checked(inviteQuery, query).username),
    );
    scope.post('/invite', SCOPE.open, async (request, reply) =>
      redeem(request, reply, INVITE, { ...checked(inviteQuery, request.query), ...checked(inviteForm, request.body) }),
    );
    const throttle = new LoginThrottle(clock);
    scope.get('/login/recover', SCOPE.open, async (_request, reply) => page(reply, RECOVER));
    scope.post('/login/recover', SCOPE.open, async (request, reply) => {
      const given = checked(codeForm, request.body);
      const waitS = Math.ceil(throttle.waitMs(request.ip, '') / 1_000);
      if (waitS > 0)
        return page(
          reply.code(429).header('retry-after', waitS),
          RECOVER,
          given.code,
          `Too many attempts; wait ${waitS} s.`,
        );
      throttle.tried(request.ip, '');
      return redeem(request, reply, RECOVER, given);
    });
  };
}
