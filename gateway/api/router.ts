import type { Readable } from 'node:stream';
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify';
import type { z } from 'zod';
import type { Sees } from '../../core/auth/index.ts';
import { ERROR_CODES, type ErrorCode, LatticeError } from '../../core/base/errors/index.ts';
import type { Operation, Output, PathParams } from '../../core/clients/gateway-client/index.ts';
import type { Call } from '../collections/index.ts';
import { actorOf } from './audit.ts';
import { checked, type ErrorHandler, sendError } from './errors.ts';
import { type WriteBack, writtenBack } from './write-back.ts';

declare module 'fastify' {
  interface FastifyContextConfig {
    operation?: Operation;
  }
}

interface Checked<Op extends Operation> {
  params: Output<Op, 'params', PathParams<Op>>;
  query: Output<Op, 'query'>;
  body: Output<Op, 'body'>;
  user: string;
  /** Tests whether the caller may see a device or metric. Undefined for a caller who may see all devices. */
  sees: Sees | undefined;
}
/** A value whose JSON has the type `T`: its lists may be read-only, and an optional field may be undefined. */
type Sent<T> = z.core.util.JSONType extends T
  ? unknown
  : T extends object
    ? { readonly [Key in keyof T]: Sent<T[Key]> | (object extends Pick<T, Key> ? undefined : never) }
    : T;
/** Nothing is sent as `{}`. A handler may also send the response itself, or stream it. */
// biome-ignore lint/suspicious/noConfusingVoidType: the result of a function without one
type Body<T> = Sent<T> | (Record<never, never> extends T ? void : never) | FastifyReply | Readable;
type Result<Op> = Op extends { responseType: string } ? unknown : Body<Output<Op, 'response', void>>;
type Handler<Op extends Operation> = (
  input: Checked<Op>,
  request: FastifyRequest,
  reply: FastifyReply,
) => Result<Op> | Promise<Result<Op>>;
export type Route = <Op extends Operation>(op: Op, handler: Handler<Op>, writeBack?: WriteBack) => void;

interface RouterOptions {
  /** Throws unless the request may use operations with `admin` access. If it is omitted, all such requests are refused. */
  assertAdmin?: (request: FastifyRequest) => void;
  /** The remaining options preserve the released error formats of some routes. */
  invalid?: (error: z.ZodError) => LatticeError;
  errorHandler?: ErrorHandler;
  nestingCode?: ErrorCode;
}

/** Each HTTP server's operations, for `callAs`. */
const served = new WeakMap<object, Map<Operation, (request: FastifyRequest) => Promise<unknown>>>();

/** Returns a function that serves an operation: it checks the role and the request's schemas, then calls the handler. */
export function router(app: FastifyInstance, options: RouterOptions = {}): Route {
  const { assertAdmin = () => requireOperator({}), invalid, errorHandler = sendError, nestingCode } = options;
  const parse = (schema: z.ZodType | undefined, given: unknown): unknown =>
    schema === undefined ? given : checked(schema, given ?? {}, invalid);
  const authorize = (op: Operation, request: FastifyRequest): void => {
    const isForStaff = op.staff && request.identity?.role === 'staff';
    if (op.prefixed && op.access === 'operator') requirePrefixes(request);
    else if ((op.access === 'operator' || op.access === 'admin') && !isForStaff) requireOperator(request);
    if (op.access === 'admin' || op.isLocalOnly) assertAdmin(request);
  };
  return (op, handler, writeBack) => {
    served.getOrInsert(app.server, new Map()).set(op, async (request) => {
      authorize(op, request);
      const [params, query] = [parse(op.params, request.params), parse(op.query, request.query)];
      const input = { params, query, body: parse(op.body, request.body), user: request.identity?.username ?? '' };
      return handler(input as Checked<typeof op>, request, undefined as never);
    });
    app.route({
      method: op.method,
      url: op.path.slice(app.prefix.length) || '/',
      config: {
        operation: op,
        scope: op.scope,
        isForDevices: op.access === 'device',
        isForPrefixes: op.prefixed === true,
        hasOwnAuthentication: op.access === 'public',
        ...(nestingCode && { nestingCode }),
      },
      ...(op.bodyLimit && { bodyLimit: op.bodyLimit }),
      errorHandler,
      onRequest: async (request) => authorize(op, request),
      async handler(request, reply) {
        const [params, query] = [parse(op.params, request.params), parse(op.query, request.query)];
        if (op.method !== 'GET' && 'revision' in Object(request.query) && !(op.query && 'revision' in Object(query)))
          throw new LatticeError('USAGE', 'This operation cannot check a revision.');
        const { identity, sees } = request;
        const { body, unchanged } = writeBack ? await writtenBack(writeBack, request, parse) : { body: request.body };
        if (unchanged) return unchanged;
        const input = { params, query, body: parse(op.body, body), user: identity?.username ?? '', sees };
        if (op.responseType !== undefined) reply.type(op.responseType);
        return (await handler(input as Checked<typeof op>, request, reply.code(op.status ?? 200))) ?? {};
      },
    });
  };
}

/**
 * Calls other operations on behalf of an operator's request, with their own checks and audit entries. No hook runs, so a change must audit
 * itself, and no handler may use its reply.
 */
export function callAs(request: FastifyRequest): Call {
  requireOperator(request);
  const call = (op: Operation, { params = {}, query = {}, body = {} } = {}) => {
    const run = served.get(request.server.server)?.get(op);
    if (!run || (op.audit && !op.isSelfAudited)) throw new Error(`${op.name} cannot be called inside the gateway.`);
    const given = { params, query, body: JSON.parse(JSON.stringify(body)), method: op.method };
    const own = { ...given, routeOptions: { config: { operation: op } } };
    return run(Object.create(request, Object.getOwnPropertyDescriptors(own)));
  };
  return Object.assign(call, { actor: actorOf(request) }) as Call;
}

function requirePrefixes({ identity }: FastifyRequest): void {
  if (identity?.role === 'operator' || identity?.prefixes) return;
  throw new LatticeError('OPERATOR_REQUIRED', 'This operation requires the operator role, or a granted prefix.', {
    remedy: 'An operator grants one with: lattice user acl USER --prefix myapp/',
  });
}

/** Throws OPERATOR_REQUIRED. */
export function requireOperator({ identity }: Partial<Pick<FastifyRequest, 'identity'>>): void {
  if (identity?.role !== 'operator') throw new LatticeError('OPERATOR_REQUIRED', ERROR_CODES.OPERATOR_REQUIRED.what);
}
