import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Registry } from 'prom-client';
import type { z } from 'zod';
import { entryOf } from '../../bin/launcher/entry.js';
import { UNNAMED } from '../docs/reference/schema.ts';
import { eventually } from '../support/eventually.ts';
import { TestMesh } from '../support/mesh.ts';

/* What a checkout's manual shows, as lists of lines. A later version is compatible when it still has every line. */

export type Surface = Record<string, string[]>;

type JsonSchema = z.core.JSONSchema.JSONSchema;

const PROBE = `--import=${new URL('probe.ts', import.meta.url)}`;
/** Routes left out of the public surface: the console's scripts, styles and page URLs are internal to its web page. */
const CONSOLE_ASSET = /^console GET (.*\.\w+|\/(?!api\/|health$|login$|login\/|invite$|record$).+)$/;

/** The file that has each part's `PARTConfigSchema`, or for the simulator `scenarioSchema`. */
const SCHEMAS = {
  broker: 'broker/config/config.ts',
  console: 'dashboards/console/config.ts',
  gateway: 'gateway/config.ts',
  scenario: 'device-sim/scenario.ts',
  shim: 'firmware-shim/config.ts',
  store: 'store/config.ts',
};
const EXPORTS = { 'lattice-mesh': 'library/index.ts', 'lattice-mesh/testing': 'library/testing.ts' };

export async function surfaceOf(checkout: string): Promise<Surface> {
  const load = (file: string) => import(join(checkout, file));
  const fromEach = async (
    files: Record<string, string>,
    lines: (name: string, module: Record<string, unknown>) => Iterable<string>,
  ) =>
    (await Promise.all(Object.entries(files).map(async ([name, file]) => [...lines(name, await load(file))]))).flat();
  const env = { ...process.env, LATTICE_PROBE_COMMANDS: '1' };
  const help = [PROBE, join(checkout, 'lattice.ts'), '--help'];
  const { routes, metrics } = await httpSurfaceOf(entryOf(checkout));
  const internal = internalRoutes(checkout);
  const { ERROR_CODES, exitCodeOf, LatticeError } = await load('core/base/errors/index.ts');
  const { METRICS } = await load('core/protocol/metrics.ts');
  // A gateway serves these only after its first store repair.
  const repairs = new Registry();
  (await load('gateway/api/store-metrics.ts')).fillRepairMetrics(repairs, []);
  const surface: Surface = {
    commands: execFileSync(process.execPath, help, { env, encoding: 'utf8' }).trim().split('\n'),
    configuration: await fromEach(SCHEMAS, (part, module) => {
      const schema = (module[`${part}ConfigSchema`] ?? module[`${part}Schema`]) as z.ZodType;
      return keysOf(schema.toJSONSchema({ io: 'input', unrepresentable: 'any', metadata: UNNAMED }), part);
    }),
    routes: routes.filter((route) => !internal.has(route)),
    errors: Object.keys(ERROR_CODES).map((code) => `${code} exits ${exitCodeOf(new LatticeError(code, ''))}`),
    metrics: [
      ...metrics,
      ...metricsIn('gateway', await repairs.metrics()),
      ...metricsIn('sim', await simMetricsPage((await load('device-sim/summary/metrics.ts')).fillMetrics)),
      ...Object.keys(METRICS).map((name) => `sensor ${name} ${METRICS[name].unit}`),
    ],
    topics: documentedTopics(checkout),
    exports: await fromEach(EXPORTS, (path, module) => Object.keys(module).map((name) => `${path} ${name}`)),
  };
  return Object.fromEntries(Object.entries(surface).map(([name, lines]) => [name, [...new Set(lines)].sort()]));
}

/** The routes that the generated reference reserves for the mesh's own processes. */
function internalRoutes(checkout: string): Set<string> {
  const sections = readFileSync(join(checkout, 'docs/reference/http-api.md'), 'utf8').split('\n## ');
  return new Set(
    sections.flatMap((section) =>
      [...section.matchAll(/^\| `(.+?)` \| internal /gm)].map(
        ([, route]) => `${section.split('\n', 1)[0]} ${route!.replace(/\{\w+\}/g, ':param')}`,
      ),
    ),
  );
}

/** The topics and topic kinds of the generated reference; outputs.ts has those that a running site publishes. */
function documentedTopics(checkout: string): string[] {
  const page = readFileSync(join(checkout, 'docs/reference/mqtt.md'), 'utf8');
  const tables = page.slice(0, page.indexOf('## Sensor metrics'));
  return [...tables.matchAll(/^\| `(.+?)` \|(?!.*Internal)/gm)].map(([, topic]) => topic!);
}

/** Every key with its types or allowed values, and the keys that an object requires. */
function* keysOf(schema: unknown, path: string): Generator<string> {
  if (typeof schema !== 'object' || schema === null) return;
  const { anyOf, oneOf, allOf, type = 'any', properties = {}, required = [], ...rest } = schema as JsonSchema;
  const variants = anyOf ?? oneOf ?? allOf;
  if (variants !== undefined) {
    for (const variant of variants) yield* keysOf(variant, path);
    return;
  }
  // Add the discriminator to the path, since the variants of a discriminated union have different keys.
  const tag = required.map((key) => (properties[key] as JsonSchema | undefined)?.const).find(Boolean);
  const own = tag === undefined ? path : `${path}(${tag})`;
  const values = rest.const === undefined ? rest.enum : [rest.const];
  for (const value of values?.map((one) => `= ${one}`) ?? [type].flat()) yield `${own} ${value}`;
  for (const key of required) yield `${own} requires ${key}`;
  for (const [key, child] of Object.entries(properties)) yield* keysOf(child, `${own}.${key}`);
  yield* keysOf(rest.items, `${own}[]`);
  yield* keysOf(rest.additionalProperties, `${own}.*`);
}

export async function httpSurfaceOf(entry: string): Promise<{ routes: string[]; metrics: string[] }> {
  const mesh = await TestMesh.prepare();
  const file = join(mesh.dataDir, 'routes.txt');
  mesh.entry = entry;
  mesh.env = { NODE_OPTIONS: PROBE, LATTICE_PROBE_ROUTES: file };
  try {
    await mesh.up('--brokers', '1', '--gateways', '1', '--stores', '2', '--no-demo');
    const { brokers, gateways, username, password } = mesh.endpoints;
    const headers = { authorization: `Basic ${btoa(`${username}:${password}`)}` };
    const page = async (url?: string): Promise<string> => (await fetch(`${url}/metrics`, { headers })).text();
    // Clock metrics appear with the first synchronisation.
    const synchronised = await eventually(
      async () => {
        const text = await page(gateways[0]?.http);
        for (const name of ['uncertainty_ms', 'round'])
          assert(text.includes(`TYPE lattice_time_${name} `), `no lattice_time_${name}`);
        return text;
      },
      60_000,
      100,
    );
    const metrics = [...metricsIn('broker', await page(brokers[0]?.http)), ...metricsIn('gateway', synchronised)];
    const routes = readFileSync(file, 'utf8').trim().split('\n');
    return { routes: routes.filter((route) => !CONSOLE_ASSET.test(route)), metrics };
  } finally {
    await mesh.destroy();
  }
}

function simMetricsPage(fillMetrics: (registry: Registry, summary: object) => void): Promise<string> {
  const registry = new Registry();
  // Only the names matter: every field of this summary is 0.
  const zeros = (fields: object = {}): object => new Proxy(fields, { get: (_, key) => Reflect.get(fields, key) ?? 0 });
  fillMetrics(registry, zeros({ received: zeros({ latencyMs: zeros() }), latencyMs: zeros() }));
  return registry.metrics();
}

function metricsIn(part: string, page: string): string[] {
  return [...page.matchAll(/^# TYPE (lattice_.*)$/gm)].map(([, nameAndType]) => `${part} ${nameAndType}`);
}

/** Released lines that are gone, and new requirements of a released command or configuration object. */
export function breaks(released: readonly string[], current: readonly string[]): string[] {
  const isRequirement = (line: string): boolean => line.includes(' requires ');
  const wasReleased = (subject: string): boolean =>
    released.some((line) => line === subject || line === `${subject} object` || line.startsWith(`${subject} ARG`));
  return [
    ...released.filter((line) => !isRequirement(line) && !current.includes(line)),
    ...current.filter(
      (line) => isRequirement(line) && !released.includes(line) && wasReleased(line.split(' requires ')[0]!),
    ),
  ];
}
