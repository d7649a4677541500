import { execFile } from 'node:child_process';
import { appendFileSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { z } from 'zod';
import { anyJson } from '../../core/protocol/index.ts';
import { ARE_PEERS_REQUIRED, isInstalled, OPENAPI_TYPESCRIPT } from '../support/peers.ts';
import { GATEWAY } from './reference/gateway-routes.ts';
import { openApiOf } from './reference/http-api.ts';
import type { JsonSchema } from './reference/schema.ts';

const TSC = join(import.meta.dirname, '../../node_modules/.bin/tsc');
const SHAPING = ['type', 'pattern', '$ref', 'const', 'enum', 'anyOf', 'oneOf', 'allOf', 'not'];
const gateway = openApiOf('gateway', GATEWAY);

/** The places at which a schema says nothing about a value, or about an object's fields or a list's items. */
function untypedIn(schema: JsonSchema | boolean, path: string): string[] {
  if (typeof schema === 'boolean') return schema ? [path] : [];
  const { type, properties = {}, additionalProperties: others, items, prefixItems = [] } = schema;
  if (!SHAPING.some((key) => key in schema)) return [path];
  const hasFields = Object.keys(properties).length > 0;
  if (type === 'object' && !hasFields && others === undefined) return [path];
  if (type === 'array' && items === undefined && prefixItems.length === 0) return [path];
  return [
    ...Object.entries(properties).flatMap(([key, field]) => untypedIn(field, `${path}.${key}`)),
    ...(hasFields || others === undefined ? [] : untypedIn(others, `${path}.*`)),
    ...[items ?? [], prefixItems].flat().flatMap((item) => untypedIn(item, `${path}[]`)),
    ...[schema.anyOf, schema.oneOf, schema.allOf].flatMap((all = []) => all.flatMap((each) => untypedIn(each, path))),
  ];
}

function untyped({ components }: typeof gateway): string[] {
  return Object.entries(components.schemas).flatMap(([name, schema]) =>
    name === 'Json' ? [] : untypedIn(schema, name),
  );
}

it("describes every value in the gateway's requests and responses", () => {
  expect(untyped(gateway)).toEqual([]);
});

it('counts only declared JSON and typed records as described', () => {
  const response = z.object({
    declared: z.tuple([anyJson, z.json(), z.record(z.string(), z.number()), z.strictObject({})]),
    loose: z.looseObject({}),
    bare: z.object({}),
    custom: z.custom().optional(),
    list: z.array(z.unknown()),
    map: z.record(z.string(), z.unknown()),
  });
  const file = openApiOf('test', { ...GATEWAY, routes: { 'GET /a': { summary: 'A.', response } } });
  expect(untyped(file)).toEqual(['loose.*', 'bare', 'custom', 'list[]', 'map.*'].map((path) => `GetAResponse.${path}`));
});

it('names the schema of every JSON request and response', () => {
  const used = [...JSON.stringify(gateway.paths).matchAll(/"application\/json":\{"schema":\{(.{0,200})/g)];
  expect(used.length).toBeGreaterThan(200);
  expect(used.filter(([, schema]) => !/^("description":"(\\.|[^"])*",)?"\$ref"/.test(schema!))).toEqual([]);
});

const CLIENT = `
type Device = paths['/devices/{site}/{device}']['get']['responses'][200]['content']['application/json'];
type Page = paths['/devices']['get']['responses'][200]['content']['application/json'];

export const valueOf = (device: Device): number | boolean | string | null | undefined => device.metrics['temperature'];
export const unitOf = (device: Device): string | undefined => device.units?.['temperature'];
export const listed = (page: Page): components['schemas']['Device'][] => page;
// @ts-expect-error A value is not always a number.
export const numberOf = (device: Device): number => device.metrics['temperature'];
// @ts-expect-error There is no such field.
export const misspelt = (device: Device): unknown => device.metrix;
`;

it.runIf(ARE_PEERS_REQUIRED || isInstalled(OPENAPI_TYPESCRIPT.command))(
  "gives a generated client that reads a device's values (needs openapi-typescript)",
  async () => {
    const cwd = mkdtempSync(join(tmpdir(), 'lattice-openapi-'));
    onTestFinished(() => rmSync(cwd, { recursive: true }));
    const compilerOptions = {
      strict: true,
      noEmit: true,
      types: [],
      lib: ['es2020'],
    };
    writeFileSync(join(cwd, 'gateway.json'), JSON.stringify(gateway));
    writeFileSync(join(cwd, 'tsconfig.json'), JSON.stringify({ compilerOptions }));
    const run = (command: string, ...args: string[]) => promisify(execFile)(command, args, { cwd });
    await run(OPENAPI_TYPESCRIPT.command, 'gateway.json', '--output', 'api.ts', '--default-non-nullable=false');
    appendFileSync(join(cwd, 'api.ts'), CLIENT);
    expect(await run(TSC).catch((error) => error.stdout || error)).toEqual({ stdout: '', stderr: '' });
  },
);
