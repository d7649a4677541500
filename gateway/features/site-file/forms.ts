import { hash } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { z } from 'zod';
import { parseDuration } from '../../../core/base/time/index.ts';
import type { SiteChange } from '../../../core/operations/site-file.ts';
import type { Section } from '../../collections/index.ts';

/* The forms of a record: as it is compared, exported and shown in a difference. */

export type Json = z.core.util.JSONType;
export type Fields = Record<string, Json>;
export type Path = (string | number)[];

export const idOf = (section: Section, record: unknown): string => section.idOf?.(record) ?? '';

export const valueAt = (record: unknown, path: Path): unknown => path.reduce((part, key) => Object(part)[key], record);

/** Replaces each text and each `{ fromEnv }` in a JSON value, and sorts the keys of its objects. */
export function mapTexts(value: unknown, next: (text: string | { fromEnv: unknown }, path: Path) => unknown): unknown {
  const visit = (part: unknown, path: Path): unknown => {
    if (typeof part === 'string' || 'fromEnv' in Object(part)) return next(part as string, path);
    if (Array.isArray(part)) return part.map((each, at) => visit(each, [...path, at]));
    if (typeof part !== 'object' || part === null) return part;
    const entries = Object.entries(part).filter(([, each]) => each !== undefined);
    entries.sort(([one], [other]) => (one < other ? -1 : 1));
    return Object.fromEntries(entries.map(([key, each]) => [key, visit(each, [...path, key])]));
  };
  return visit(value, []);
}

const isDuration = (key: unknown): boolean => /[a-z]Ms$/.test(String(key));

/** Reads `5m`, `yes` and a single name where the schema wants milliseconds, a boolean and a list. Other texts stay as they are. */
export function asMeant({ schema }: Section, given: unknown): unknown {
  const issues = schema.safeParse(given).error?.issues ?? [];
  const mistyped = issues.filter((each) => each.code === 'invalid_type');
  const wanted = new Map(mistyped.map(({ path, expected }) => [path.join('.'), expected]));
  if (wanted.size === 0) return given;
  return mapTexts(given, (text, path) => {
    const type = wanted.get(path.join('.'));
    if (typeof text !== 'string') return text;
    if (type === 'boolean') return z.stringbool().safeParse(text).data ?? text;
    if (type === 'number' && isDuration(path.at(-1)) && parseDuration(text) >= 0) return parseDuration(text);
    return type === 'array' ? [text] : text;
  });
}

const defaults = new WeakMap<Section, [key: string, value: unknown][]>();

/** A record's fields in the order of its schema, without those that have their default. `next` replaces its texts. */
export function fieldsOf(section: Section, record: unknown, next = (text: string, _path: Path): unknown => text) {
  const all = Object(mapTexts(record, (text, path) => (typeof text === 'string' ? next(text, path) : text)));
  const shape = defaults.getOrInsertComputed(section, ({ schema }) =>
    Object.entries<z.ZodType>(Object(schema).shape).map(([key, field]) => [key, field.safeParse(undefined).data]),
  );
  const given = shape.filter(([key, value]) => all[key] !== undefined && !isDeepStrictEqual(all[key], value));
  return Object.fromEntries(given.map(([key]) => [key, all[key]])) as Fields;
}

/** Only the fields of the section's schema, so that a section may build its records from stored ones. */
export function declaredIn({ schema }: Section, record: unknown): unknown {
  const isDeclared = ([key, value]: [string, unknown]) => value !== undefined && key in Object(schema).shape;
  return Object.fromEntries(Object.entries(Object(record)).filter(isDeclared));
}

/** The environment variable that stands for a secret. A digest keeps apart the ids that would give the same name. */
export function variableOf(section: Section, id: string, path: Path): string {
  const digest = /^[a-z\d-]*$/.test(id) ? '' : hash('sha256', id).slice(0, 4);
  const words = ['site', section.key, id, digest, ...path].filter((word) => word !== '');
  return words.join('_').replace(/\W/g, '_').toUpperCase();
}

/** Undefined if the records are the same. */
export function changeOf(section: Section, before: unknown, after: unknown): SiteChange | undefined {
  const [old, next] = [fieldsOf(section, before), fieldsOf(section, after)];
  const keys = Object.keys({ ...next, ...old }).filter((key) => !isDeepStrictEqual(old[key], next[key]));
  if (keys.length === 0 && (before === undefined) === (after === undefined)) return undefined;
  const shown = (record: unknown): Fields =>
    fieldsOf(section, record, (text, path) => {
      if (section.isSecret?.(path.join('.'), text)) return valueAt(old, path) === text ? '(secret)' : '(new secret)';
      return section.fileOf?.(path.join('.'), record) ? `sha256:${hash('sha256', text).slice(0, 12)}` : text;
    });
  const [from, to] = [shown(before), shown(after)];
  return {
    section: section.key,
    id: idOf(section, after ?? before),
    action: before === undefined ? 'add' : after === undefined ? 'remove' : 'change',
    fields: after === undefined ? [] : keys.map((field) => ({ field, before: from[field], after: to[field] })),
  };
}

/** Every section is written, also an empty one, so that applying the export with pruning empties it elsewhere too. */
export function exported(stored: ReadonlyMap<Section, ReadonlyMap<string, unknown>>) {
  const [site, files, variables] = [{} as Fields, {} as Record<string, string>, [] as string[]];
  for (const [section, byId] of stored) {
    const sorted = section.order?.([...byId.values()]) ?? [...byId.keys()].sort().map((id) => byId.get(id));
    const records = sorted.map((record) =>
      fieldsOf(section, section.written?.of(record) ?? record, (text, path) => {
        const fromFile = section.fileOf?.(path.join('.'), record);
        if (fromFile !== undefined) files[fromFile] = text;
        if (!section.isSecret?.(path.join('.'), text)) return fromFile === undefined ? text : { fromFile };
        variables.push(variableOf(section, idOf(section, record), path));
        return { fromEnv: variables.at(-1) };
      }),
    );
    site[section.key] = section.idOf ? records : (records[0] ?? null);
  }
  return { site, files, variables };
}

const STORED_UNITS = 'Limits without a unit are in the stored units, such as °C, although the site shows US units.';

/** The top level of a site file, where `each` gives the schema of a section's records. */
export function fileSchema(sections: readonly Section[], each: (section: Section) => z.ZodType) {
  const shape = sections.map((one) => [one.key, (one.idOf ? z.array(each(one)) : each(one)).nullish()] as const);
  return z.strictObject({ storedUnits: z.boolean().optional().describe(STORED_UNITS), ...Object.fromEntries(shape) });
}

/** For editors. Any text may be given by a reference instead. */
export function jsonSchemaOf(sections: readonly Section[]): Fields {
  const from = (key: string, description: string) => z.strictObject({ [key]: z.string().describe(description) });
  const reference = z.union([from('fromEnv', 'An environment variable.'), from('fromFile', 'A relative path.')]);
  const options = { io: 'input', target: 'draft-7', unrepresentable: 'any' } as const;
  const schema = z.toJSONSchema(
    fileSchema(sections, ({ schema, written }) => written?.schema ?? schema),
    options,
  );
  const withReferences = (key: string, node: { type?: unknown; description?: string } | null): unknown => {
    const or = (other: object) => ({ description: node?.description, anyOf: [node, other] });
    if (isDuration(key)) return or({ type: 'string', description: 'A duration, such as 5m.' });
    return node?.type === 'string' && !('const' in node) ? or({ $ref: '#/definitions/Reference' }) : node;
  };
  const all = JSON.parse(JSON.stringify(schema), withReferences);
  const { anyOf } = z.toJSONSchema(reference, options);
  return { ...all, patternProperties: { '^x-': {} }, definitions: { ...all.definitions, Reference: { anyOf } } };
}
