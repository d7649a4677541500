import { z } from 'zod';

/** A JSON schema, or schemas by media type. */
export type Content = z.ZodType | Record<string, z.ZodType>;

export interface Route {
  summary: string;
  /** The role that may call the route. Default: reader for GET, otherwise operator. */
  access?: 'public' | 'reader' | 'reader, device' | 'staff' | 'operator' | 'operator, prefix' | 'internal';
  query?: z.ZodType;
  headers?: z.ZodType;
  body?: Content;
  /** The HTTP status of a successful response. Default: 200. */
  status?: number;
  response?: Content;
}

export interface Api {
  /** The port of the first such process under `lattice up`. */
  port: number;
  description: string;
  error: z.ZodType;
  /** By `METHOD /path/{parameter}`. */
  routes: Record<string, Route>;
}

export const TEXT = { 'text/plain': z.string() };
export const METRICS_ROUTE: Route = { summary: 'Prometheus metrics.', response: TEXT };

const JSON_TYPES = {
  string: z.string(),
  number: z.number(),
  boolean: z.boolean(),
  array: z.array(z.unknown()),
  object: z.object({}),
};
type JsonType<T> = T extends string
  ? 'string'
  : T extends number
    ? 'number'
    : T extends boolean
      ? 'boolean'
      : T extends readonly unknown[]
        ? 'array'
        : 'object';

/** The top-level fields of a response that has no zod schema. The compiler checks them against its type. */
export function outline<T>(fields: { [Key in keyof T]-?: JsonType<NonNullable<T[Key]>> }): z.ZodType {
  const entries = Object.entries<keyof typeof JSON_TYPES>(fields);
  return z.object(Object.fromEntries(entries.map(([key, type]) => [key, JSON_TYPES[type].optional()])));
}
