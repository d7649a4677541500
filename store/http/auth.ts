import { isUtf8 } from 'node:buffer';
import type { FastifyReply, FastifyRequest } from 'fastify';
import {
  type Authenticator,
  type Identity,
  type LoginResult,
  parseBasicAuth,
  type Role,
} from '../../core/auth/index.ts';
import { needsTls } from '../../core/net/http/index.ts';
import { sendError } from './errors.ts';

export type Right = 'read' | 'write';

const RIGHTS: Record<Role, readonly Right[]> = {
  operator: ['read', 'write'],
  gateway: ['read', 'write'],
  store: ['read', 'write'],
  console: ['read'],
  reader: ['read'],
  staff: ['read'],
  device: [],
  client: [],
};

export function mayDo(identity: Identity, right: Right): boolean {
  return RIGHTS[identity.role].includes(right);
}

/** From HTTP Basic, or from `Token username:password`, which InfluxDB 1.8 accepts for the clients of version 2. */
export function credentialsOf(authorization: string | undefined): { username: string; password: string } | undefined {
  const token = /^Token (.*)$/i.exec(authorization ?? '')?.[1];
  if (token === undefined) return parseBasicAuth(authorization);
  // Decodes the token as UTF-8 if it is valid, as Go clients send it, or else as Latin-1, as JavaScript clients do.
  const bytes = Buffer.from(token, 'latin1');
  const text = isUtf8(bytes) ? bytes.toString('utf8') : token;
  const colon = text.indexOf(':');
  return colon < 0 ? undefined : { username: text.slice(0, colon), password: text.slice(colon + 1) };
}

/** Each connection's last verified Authorization header. A password check costs more than storing a point. */
const proven = new WeakMap<object, { authorization: string; identity: Identity }>();

/** The login result from the write fast path, reused so that throttling does not count a wrong password twice. */
const tried = new WeakMap<object, { authorization: string; result: LoginResult }>();

export function passOnLogin(socket: object, authorization: string, result: LoginResult): void {
  tried.set(socket, { authorization, result });
}

/**
 * Authenticates by the Authorization header or the `u` and `p` parameters. On failure, sends 401 (or 429 with Retry-After when
 * throttled) and returns undefined. A user with a scope gets 403, unless the route has a rule for scopes.
 */
export async function authenticate(
  authenticator: Authenticator,
  request: FastifyRequest,
  reply: FastifyReply,
  parameters: URLSearchParams,
): Promise<Identity | undefined> {
  const { authorization } = request.headers;
  const known = proven.get(request.socket);
  if (known !== undefined && known.authorization === authorization) return known.identity;
  const credentials = credentialsOf(authorization);
  const username = credentials?.username ?? parameters.get('u');
  const password = credentials?.password ?? parameters.get('p');
  if (username !== null && password !== null) {
    const earlier = tried.get(request.socket);
    tried.delete(request.socket);
    const result =
      earlier !== undefined && earlier.authorization === authorization
        ? earlier.result
        : await authenticator.login({ address: request.ip, socket: request.socket, username, password });
    if (result.outcome === 'known' && RIGHTS[result.identity.role].length > 0) {
      if (needsTls(authenticator, result.identity, request.socket)) {
        sendError(reply, 403, 'this user can change the site, and needs TLS from another machine; use https://');
        return undefined;
      }
      const { scope } = result.identity;
      if (scope !== undefined && request.routeOptions.config.scope !== 'filter') {
        sendError(reply, 403, 'your account is limited to some devices, and this route covers all of them');
        return undefined;
      }
      if (credentials !== undefined && authorization !== undefined && scope === undefined) {
        proven.set(request.socket, { authorization, identity: result.identity });
      }
      return result.identity;
    }
    if (result.outcome === 'throttled' && result.isOtherVersion) {
      sendError(reply, 503, 'this store runs another version of Lattice; upgrade the node with the lower one');
      return undefined;
    }
    if (result.outcome === 'throttled') {
      sendError(reply.header('retry-after', result.retryAfterS), 429, 'authorization failed: too many attempts');
      return undefined;
    }
  }
  reply.header('www-authenticate', 'Basic realm="InfluxDB"');
  // A device's token, or its MQTT password.
  const form = /(?:^| )(?:[\da-f]{32}|\d+\.[\w-]{16,})$/;
  const advice = '; a device writes to the MQTT port, with the login from `lattice device add NAME --kind influxdb`';
  sendError(reply, 401, `authorization failed${form.test(password ?? authorization ?? '') ? advice : ''}`);
  return undefined;
}
