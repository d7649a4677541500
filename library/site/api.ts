import type { z } from 'zod';
import { LatticeError } from '../../core/base/errors/index.ts';
import type { Call, Operation, Output, PathParams } from '../../core/clients/gateway-client/index.ts';
import { AREAS } from '../../core/operations/index.ts';
import type { Link } from './link.ts';

/* Turns each operation of core/operations into a method, which takes the keys of its path, query and body as one object. */

export interface RequestOptions {
  /** Aborts the request, which then rejects with the signal's reason. A change may have been made all the same. */
  signal?: AbortSignal | undefined;
  /** How long to wait for each gateway. Default: 30 s for most operations. */
  timeoutMs?: number | undefined;
}

type CamelCase<Name> = Name extends `${infer First}_${infer Rest}`
  ? `${Lowercase<First>}${Capitalize<CamelCase<Rest>>}`
  : Lowercase<Name & string>;

/** A query is sent as text, so its schemas accept any text. Callers pass what that text stands for. */
type Parsed<In, Out> = unknown extends In ? Out | (Out extends (infer Item)[] ? Item : never) : In | (Out & boolean);
type QueryOf<Op> = Op extends { query: infer Schema extends z.ZodType }
  ? { [Key in keyof z.input<Schema>]: Parsed<z.input<Schema>[Key], z.output<Schema>[Key & keyof z.output<Schema>]> }
  : unknown;
type BodyOf<Op> = Op extends { body: infer Schema extends z.ZodType }
  ? z.input<Schema> extends Uint8Array
    ? { bytes: Uint8Array }
    : z.input<Schema>
  : unknown;
type ParamsOf<Op extends Operation> = Omit<PathParams<Op, string | number>, 'site'> &
  ('site' extends keyof PathParams<Op> ? { site?: string | undefined } : unknown);
type Flat<T> = T extends unknown ? { [Key in keyof T]: T[Key] } : never;

export type RequestOf<Op extends Operation> = Flat<ParamsOf<Op> & QueryOf<Op> & BodyOf<Op>>;
export type ResultOf<Op> = Op extends { responseType: string }
  ? Response
  : Output<Op, 'response', Record<never, never>>;
type Method<Op> = Op extends Operation
  ? Record<never, never> extends RequestOf<Op>
    ? (request?: RequestOf<Op>, options?: RequestOptions) => Promise<ResultOf<Op>>
    : (request: RequestOf<Op>, options?: RequestOptions) => Promise<ResultOf<Op>>
  : never;

type Areas = typeof AREAS;
export type Api = {
  readonly [Area in keyof Areas as CamelCase<Area>]: {
    readonly [Name in keyof Areas[Area]]: Method<Areas[Area][Name]>;
  };
};

export function apiOf(link: Link): Api {
  const areas = Object.entries(AREAS).map(([area, operations]) => [
    area.toLowerCase().replace(/_(.)/g, (_, letter: string) => letter.toUpperCase()),
    Object.fromEntries(Object.entries<Operation>(operations).map(([name, op]) => [name, methodOf(link, op)])),
  ]);
  return Object.fromEntries(areas);
}

function methodOf(link: Link, declared: Operation) {
  // The response is not checked, so that a program keeps working when a later site adds a state or a kind.
  const { response, ...op } = declared;
  return async (request: object = {}, { signal, timeoutMs }: RequestOptions = {}): Promise<unknown> => {
    const call = { ...splitRequest(op, request, link.site), signal, timeoutMs } as Call<Operation>;
    return op.responseType === undefined ? link.call(op, call) : link.open(op, call);
  };
}

/** The gateway checks the values. An unknown key is refused here if the gateway would ignore it, since a misspelled filter selects all. */
export function splitRequest(op: Operation, request: object, site: string) {
  const refuse = (reason: string) => new LatticeError('REQUEST_INVALID', `${op.name}: ${reason}.`);
  if (typeof request !== 'object' || request === null) throw refuse('the request must be an object');
  const rest = new Map(Object.entries(request).filter(([, value]) => value !== undefined));
  const take = (keys: string[]) =>
    Object.fromEntries(keys.map((key) => [key, rest.get(key)] as const).filter(([key]) => rest.delete(key)));
  const names = op.path.match(/(?<=:)\w+/g) ?? [];
  const params: Record<string, unknown> = { site, ...take(names) };
  // A URL drops the segments `.` and `..`, so the request would reach another route.
  const lacking = names.find((name) => /^\.{0,2}$/.test(String(params[name] ?? '')));
  if (lacking !== undefined) throw refuse(`${lacking} is required, and must be a name`);
  const query = take(Object.keys((op.query as z.ZodObject | undefined)?.shape ?? {}));
  if (op.body !== undefined)
    return {
      params,
      query,
      body: op.method === 'PUT' && rest.has('bytes') ? rest.get('bytes') : Object.fromEntries(rest),
    };
  if (rest.size > 0) throw refuse(`unknown key ${[...rest.keys()].join(', ')}`);
  return { params, query };
}
