import { isDeepStrictEqual } from 'node:util';
import { LatticeError } from '../../core/base/errors/index.ts';
import { systemClock as clock } from '../../core/base/time/index.ts';
import {
  createReader,
  driverAt,
  HttpClient,
  outputOf,
  type StoreConfig,
  storeTargetSchema,
  unreachableAt,
} from '../../core/clients/store-client/index.ts';
import { type EngineOptions, STORE_DRIVERS } from './options.ts';
import { type Login, loginIn, parseEngineUrl } from './urls.ts';

const TIMEOUT_MS = 10_000;
const CLUSTER_PATH = /\/insert\/[^/]+\/influx$/;
const CREDENTIALS = 'LATTICE_STORE_USERNAME and LATTICE_STORE_PASSWORD, or LATTICE_STORE_TOKEN';

type Driver = NonNullable<EngineOptions['storeDriver']>;

/** Splits `--store URL` into the address and its login. Throws USAGE. */
export function parseStore(option: string): ReturnType<typeof parseEngineUrl> {
  const { onlyCopy } = outputOf({ driver: driverAt(option) });
  if (onlyCopy !== undefined) throw new LatticeError('USAGE', onlyCopy);
  return parseEngineUrl('--store', option, 'http://localhost:8428, or `embedded`');
}

/**
 * Resolves `--store` to a store configuration, and tests a changed one with a write and a query. An unchanged one is not tested,
 * so that the site can start while its store is down. Throws USAGE, STORE_UNREACHABLE, STORE_AUTH, STORE_MISCONFIGURED.
 */
export async function chooseStore(
  options: EngineOptions & { store: string },
  saved: StoreConfig | undefined,
  env: NodeJS.ProcessEnv,
): Promise<StoreConfig> {
  const { url, login } = parseStore(options.store);
  const known = saved?.url === url ? saved : undefined;
  const token = env['LATTICE_STORE_TOKEN'];
  const given = { ...loginIn(env, 'LATTICE_STORE'), ...(token && { token }), ...login };
  const credentials = Object.keys(given).length > 0 ? given : credentialsOf(known);
  const queryUrl =
    options.storeQueryUrl === undefined
      ? known?.queryUrl
      : parseEngineUrl('--store-query-url', options.storeQueryUrl, 'http://vmselect:8481/select/0/prometheus').url;
  const driver =
    options.storeDriver ??
    driverOf(known) ??
    (await detect({ url, ...credentials }).catch(explained(url, credentials)));
  const hasBucket = driver === 'influx2' || driver === 'influx3';
  const [name, org] = [options.storeDatabase ?? known?.database ?? 'lattice', options.storeOrg ?? known?.org];
  if (name === '' || org === '') throw new LatticeError('USAGE', '--store-database and --store-org must not be empty.');
  if (options.storeOrg !== undefined && !hasBucket)
    throw new LatticeError('USAGE', `--store-org is for InfluxDB 2, but the driver of ${url} is ${driver}.`);
  const target = storeTargetSchema.parse({
    driver: hasBucket ? 'influx' : driver,
    url,
    database: name,
    ...credentials,
    ...(queryUrl !== undefined && { queryUrl }),
    ...(hasBucket && { bucket: name, ...(org !== undefined && { org }) }),
  });
  if (CLUSTER_PATH.test(url) && queryUrl === undefined && outputOf(target).language) {
    const detail = `${url} takes only writes. Add --store-query-url, such as http://vmselect:8481/select/0/prometheus.`;
    throw new LatticeError('USAGE', detail);
  }
  if (!isDeepStrictEqual(target, known)) await tryStore(target).catch(explained(url, credentials));
  return target;
}

function credentialsOf({ username, password = '', token }: Partial<StoreConfig> = {}): Login & { token?: string } {
  return { ...(username !== undefined && { username, password }), ...(token !== undefined && { token }) };
}

function driverOf(target: StoreConfig | undefined): Driver | undefined {
  if (target === undefined || target.bucket !== undefined) return target && 'influx2';
  return STORE_DRIVERS.find((driver) => driver === target.driver);
}

/** Detects the kind of database at a URL. Probes for VictoriaMetrics first, since it also answers InfluxDB's ping. */
async function detect(store: Pick<StoreConfig, 'url' | 'username' | 'password' | 'token'>): Promise<Driver> {
  if (CLUSTER_PATH.test(store.url)) return 'victoriametrics';
  const http = new HttpClient({ ...store, timeoutMs: TIMEOUT_MS }, { clock });
  try {
    const query = await http.send({ method: 'GET', path: '/api/v1/query', parameters: { query: '1' } });
    if (query.status === 200 && query.body.includes('"resultType"')) return 'victoriametrics';
    const { status, body, influxVersion } = await http.send({ method: 'GET', path: '/ping' });
    if (status === 401 || status === 403) throw new LatticeError('STORE_AUTH', `HTTP ${status}.`);
    if (status === 200 && /"version": ?"3\./.test(body)) return 'influx3';
    if (status < 300 && influxVersion !== undefined) return /^v?1\./.test(influxVersion) ? 'influx' : 'influx2';
    if (query.status === 401 || query.status === 403) throw new LatticeError('STORE_AUTH', `HTTP ${query.status}.`);
    throw new LatticeError(
      'STORE_MISCONFIGURED',
      `This is neither InfluxDB nor VictoriaMetrics: /ping returned HTTP ${status}. Behind a proxy, name the engine with --store-driver.`,
    );
  } finally {
    http.close();
  }
}

/** Writes one point, which also creates an InfluxDB 1.x database, and runs a query. */
async function tryStore(target: StoreConfig): Promise<void> {
  const { createStore } = await import('../../gateway/outputs/index.ts');
  const store = createStore(target, { clock });
  const reader = outputOf(target).language && createReader(target, { clock });
  try {
    const nowMs = Math.round(clock.wallMs());
    const [measurement, tags] = ['lattice_probe', { site: 'setup', device: 'setup' }];
    const { rejected } = await store.write([
      { measurement, tags, fields: { v: 1 }, timeNs: BigInt(nowMs) * 1_000_000n },
    ]);
    if (rejected[0]) throw new LatticeError('STORE_MISCONFIGURED', `It rejected a test point: ${rejected[0].reason}.`);
    await reader?.values({ measurement, ...tags, metric: 'v', fromMs: nowMs, toMs: nowMs });
  } finally {
    reader?.close();
    await store.close();
  }
}

/** Returns a handler that rethrows a store error with the URL and setup advice; the default advice assumes a running gateway. */
function explained(url: string, credentials: Login & { token?: string }): (cause: unknown) => never {
  return (cause) => {
    if (!(cause instanceof LatticeError)) throw cause;
    const { code, message } = cause;
    const failure = (detail: string, step: string): LatticeError =>
      new LatticeError(code, detail, { cause, remedy: `${step} The site was not started.` });
    if (code === 'STORE_AUTH') {
      const what = credentials.token === undefined ? `the login of ${credentials.username}` : 'the token';
      const fault = Object.keys(credentials).length === 0 ? 'needs credentials' : `refused ${what}`;
      throw failure(`${url} ${fault} (${message.replace(/\.$/, '')}).`, `Set ${CREDENTIALS}.`);
    }
    if (code === 'STORE_UNREACHABLE')
      throw failure(
        message.includes(url) ? message : unreachableAt(url, cause).message,
        'Start the store, or check --store.',
      );
    throw failure(
      message.includes(url) ? message : `${url}: ${message}`,
      'Check the port and path of --store, and the other --store-* options.',
    );
  };
}
