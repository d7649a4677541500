import type { z } from 'zod';
import type { ScopeRule } from '../../auth/index.ts';

type Method = 'GET' | 'POST' | 'PUT' | 'DELETE';

interface Details {
  /**
   * The lowest role that may call the operation; by default `reader` for GET, otherwise `operator`. `device` admits devices as
   * well as readers. `admin` needs an operator whom the gateway's `admin` settings allow.
   */
  access?: 'public' | 'device' | 'reader' | 'operator' | 'admin';
  /** `admin.localOnly` applies, as it does with `admin` access. */
  isLocalOnly?: true;
  /** Staff may call the operation as an operator may. */
  staff?: true;
  /** An account that has prefixes may call the operation, whatever its role and scope. The handler must keep it to them. */
  prefixed?: true;
  /** How the operation treats a user who is limited to some devices. Default: it refuses. */
  scope?: ScopeRule;
  /**
   * The console may forward this operation for a user. Never set it where password hashes or membership are involved. Where
   * site keys or backups are, the handler must use `confirmedRequest`.
   */
  console?: true;
  /** The event to record in the audit log. The gateway records it, unless the request names the caller's own entry for it. */
  audit?: string;
  /** The handler records the audit event itself, for every caller. */
  isSelfAudited?: true;
  /** Whether a client may safely retry after a lost response. Always true for GET. */
  isIdempotent?: boolean;
  /** The handler recognizes a retry by the header `lattice-request`, and applies the change once. */
  isDeduplicated?: true;
  params?: z.ZodType;
  query?: z.ZodType;
  /** For documentation only; the handler reads the headers itself. */
  headers?: z.ZodType;
  body?: z.ZodType;
  /** The largest request body, in bytes. Default: 64 KiB. */
  bodyLimit?: number;
  /**
   * The handler's result must have this type, and clients parse with it, which drops the fields that it omits. Declare a value that may be
   * any JSON with `anyJson`, and name a shape that several operations share with `.meta({ id })`. Default: the response is `{}`.
   */
  response?: z.ZodType;
  /** The media type of a response that is not JSON. */
  responseType?: string;
  /** The HTTP status on success. Default: 200. */
  status?: number;
  /** How long a client waits for one gateway. Default: 30 s. */
  timeoutMs?: number;
}

/** One route of the gateway's API. Its handler, the CLI, the console's allow-list and the reference all follow from it. */
export interface Operation extends Details {
  access: NonNullable<Details['access']>;
  isIdempotent: boolean;
  name: string;
  method: Method;
  path: string;
  summary: string;
}

type ParamNames<Name> = Name extends `${string}:${infer Rest}`
  ? Rest extends `${infer Param}/${string}`
    ? Param | ParamNames<Rest>
    : Rest
  : never;
export type PathParams<Op extends Operation, Value = string> = Record<ParamNames<Op['name']>, Value>;
export type Input<Op, Key extends string> = Op extends Record<Key, z.ZodType> ? z.input<Op[Key]> : never;
export type Output<Op, Key extends string, Else = unknown> =
  Op extends Record<Key, z.ZodType> ? z.output<Op[Key]> : Else;

/** `name` is a method and a path, such as `POST /jobs/:name/run`. */
export function operation<Name extends `${Method} /${string}`, const Given extends Details = Record<never, never>>(
  name: Name,
  summary: string,
  details?: Given & Record<Exclude<keyof Given, keyof Details>, never>,
): Operation & { name: Name } & Given {
  const [method, path] = name.split(' ') as [Method, string];
  const isRead = method === 'GET';
  const access = isRead ? 'reader' : 'operator';
  return { name, method, path, summary, access, isIdempotent: isRead, ...(details as Given) };
}
