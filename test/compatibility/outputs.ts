import { basicAuthHeader } from '../../core/auth/index.ts';
import { tryParseJson } from '../../core/base/bytes/index.ts';
import type { TestMesh } from '../support/mesh.ts';
import { connectTo, tryCommand } from './scenario.ts';
import { publishAs, type RecordedSite } from './serve-scenario.ts';

/* A running site's CLI, HTTP and MQTT outputs, as lines of source, JSON field path and type. */

const COMMANDS = [
  'status',
  'doctor',
  'device list',
  'device show freezer',
  'user list',
  'alert list',
  'alert history',
  'node list',
  'gateway list',
  'jobs list',
  'time show',
  'shards show',
  'key status',
  'audit list',
  'dead-letter list',
  'shadow get freezer',
  'kv get app/ --prefix',
];
const GATEWAY_ROUTES = ['/health', '/status', '/devices', '/devices/home/freezer'];

export function* fieldsOf(value: unknown, path: string): Generator<string> {
  if (value === null || value === undefined) yield path;
  else if (typeof value !== 'object') yield* [path, `${path} ${typeof value}`];
  else if (Array.isArray(value)) for (const item of value) yield* fieldsOf(item, `${path}[]`);
  else for (const [key, child] of Object.entries(value)) yield* fieldsOf(child, `${path}.${key}`);
}

/** Collects the public outputs (topics, JSON fields and their types) of a site started from the `serve` fixture. */
export class Outputs {
  readonly lines = new Set<string>();
  readonly #node: TestMesh;

  constructor(node: TestMesh) {
    this.#node = node;
  }

  /**
   * Subscribes to everything, and triggers an alert, a shadow update, a dead letter and a decoded message. Resolves with a
   * function that stops listening.
   */
  async listen(site: RecordedSite): Promise<() => Promise<void>> {
    const { username, password } = this.#node.endpoints;
    const { client } = await connectTo(this.#node, { username, password });
    client.on('message', (topic, payload) => {
      this.lines.add(`topic ${topic}`);
      const json = tryParseJson(payload);
      if (typeof json === 'object') this.#add(json, `topic ${topic} `);
    });
    await client.subscribeAsync(['#', '$SYS/#']);
    const own = 'mesh/v1/home/freezer';
    await publishAs(this.#node, site, 'freezer', [
      [`${own}/state`, '{"temperature":-20}'],
      [`${own}/state`, '{"temperature":4}'],
      [`${own}/state`, '{"temperature":'],
      [`${own}/shadow/update`, '{"state":{"reported":{"mode":"eco"}}}'],
      [`${own}/shadow/get`, '{}'],
    ]);
    await publishAs(this.#node, site, 'boiler', [['homie/boiler/tank/temperature', '50']]);
    return () => client.endAsync();
  }

  /** Runs the commands and requests whose name passes the filter. */
  async sample(isWanted: (source: string) => boolean = () => true): Promise<void> {
    const { endpoints } = this.#node;
    for (const line of COMMANDS.filter((name) => isWanted(`lattice ${name} `))) {
      const { stdout } = await tryCommand(this.#node, ...line.split(' '));
      for (const text of stdout.split(/\n(?=[{[])/)) this.#add(tryParseJson(Buffer.from(text)), `lattice ${line} `);
    }
    const headers = { authorization: basicAuthHeader(endpoints.username, endpoints.password) };
    const urls = [
      ...GATEWAY_ROUTES.map((route) => [`gateway ${route} `, `${endpoints.gateways[0]?.http}${route}`] as const),
      ['broker /health ', `${endpoints.brokers[0]?.http}/health`],
      ['store /health ', `${endpoints.store.url}/health`],
    ] as const;
    for (const [name, url] of urls) this.#add(await (await fetch(url, { headers })).json(), name);
  }

  #add(value: unknown, source: string): void {
    for (const line of fieldsOf(value, source)) this.lines.add(line);
  }
}
