import { isDeepStrictEqual } from 'node:util';
import type { FastifyRequest } from 'fastify';
import type { z } from 'zod';
import { LatticeError } from '../../core/base/errors/index.ts';
import { assertRevision } from '../collections/index.ts';

type Fields = Record<string, unknown>;
type Found<View> = NoInfer<Partial<View>> | undefined;

/** Lets a route that saves a record take the record as a GET returns it. */
export interface WriteBack<View extends object = object> {
  /** The record as it is read. The fields that the route's body lacks are read-only, and are ignored. */
  view: z.ZodType<View> & z.ZodObject;
  /** A field whose contents the route takes at the top level. */
  under?: string;
  /** This site's version of the record, as the caller may read it. A stale copy could pass a change off as none. */
  stored?(record: Partial<View>, request: FastifyRequest): Promise<Found<View>> | Found<View>;
  /** Converts the fields that are written differently, and restores masked secrets. `body` is the record without its read-only fields. */
  bodyOf?(body: Fields, record: Partial<View>, stored: View | undefined): Promise<Fields> | Fields;
}

export const writeBack = <View extends object>(all: WriteBack<View>): WriteBack => all;

/**
 * Converts a record that was read into a request's body, or returns the stored record if writing would change nothing. A body without a
 * read-only field is an ordinary request, and stays as it is. `check` throws if a value does not fit a schema.
 */
export async function writtenBack(
  { view, under = '', stored: find, bodyOf = (body) => body }: WriteBack,
  request: FastifyRequest,
  check: (schema: z.ZodType, given: unknown) => unknown,
): Promise<{ body: unknown; unchanged?: object | undefined }> {
  const schema = request.routeOptions.config.operation?.body as z.ZodObject;
  const isReadOnly = (key: string): boolean =>
    key === under || (Object.hasOwn(view.shape, key) && !Object.hasOwn(schema.shape, key));
  if (!Object.keys(Object(request.body)).some(isReadOnly)) return { body: request.body };
  const flat = (record: unknown): object =>
    JSON.parse(JSON.stringify({ ...Object(record), ...Object(record)[under], [under]: undefined }));
  const given = flat(request.body);
  check(view.partial(), given);
  const stored = await find?.(given, request);
  const convert = async (record: object): Promise<Fields> => {
    const body = Object.fromEntries(Object.entries(record).filter(([key]) => !isReadOnly(key)));
    return JSON.parse(JSON.stringify(await bodyOf(body, record, stored && flat(stored))));
  };
  // A stored record whose secret cannot be decrypted counts as different, so that it can be replaced.
  const [body, known] = [await convert(given), stored && (await convert(flat(stored)).catch(() => undefined))];
  const isSame = known && isDeepStrictEqual({ ...body, replace: true }, { ...known, replace: true });
  if (isSame) {
    assertRevision(Object(request.query).revision, Object(stored).revision);
    return { body, unchanged: stored };
  }
  check(schema.strict(), body);
  return { body };
}

/** Where a masked entry of a list is in the stored list. Undefined if it is not there, or if it cannot be told from another entry. */
export function placeOf<T>(given: T[], at: number, stored: T[] = []): number | undefined {
  const placesIn = (list: T[]): number[] =>
    list.flatMap((each, place) => (isDeepStrictEqual(each, given[at]) ? place : []));
  const [from, to] = [placesIn(given), placesIn(stored)];
  return from.length === to.length ? to[from.indexOf(at)] : undefined;
}

/** Refuses a record whose secret was masked when it was read, and which this site does not have. */
export function refuseMasked(field: string, advice = 'Give it in full.'): never {
  throw new LatticeError('USAGE', `${field}: the record that was read omits a secret that this site lacks. ${advice}`);
}
