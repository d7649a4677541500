import { randomBytes } from 'node:crypto';
import { resolve } from 'node:path';
import { generatePassword } from '../../../core/auth/index.ts';
import { tryParseJson } from '../../../core/base/bytes/index.ts';
import { oneLine, printResult } from '../../../core/base/command/output.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import {
  HttpClient,
  type HttpRequest,
  outputOf,
  quoteIdentifier,
  quoteLiteral,
  resultSchema,
  unreachableAt,
} from '../../../core/clients/store-client/index.ts';
import { USERS } from '../../../core/operations/users.ts';
import { isContext } from '../../../core/site/local-mesh/contexts.ts';
import { type Endpoints, loadSettings, siteEngines, storeTitle } from '../../../core/site/local-mesh/index.ts';
import { callSite } from '../../clients/gateway-api.ts';
import type { StoreOptions } from './data-source.ts';

export interface Login {
  username: string;
  password: string;
}

/**
 * Provides Grafana's login. Each Grafana gets its own account and keeps the only copy of the password, so setting up one never
 * locks out another.
 */
export interface Accounts {
  /** Whether Grafana may go on using this account. */
  isSuitable(username: string): boolean;
  /** A login to replace `previous`; undefined if the store needs none. Throws USAGE if the user has to supply it. */
  next(previous: string | undefined): Login | undefined;
  /** Makes the store accept the login. */
  save(login: Login): Promise<void>;
}

type Result = { json: unknown; text: string };

const TIMEOUT_MS = 10_000;

export async function withAccounts(
  options: StoreOptions,
  endpoints: Endpoints,
  command: (accounts: Accounts) => Promise<Result>,
): Promise<number> {
  const accounts =
    options.storeUsername !== undefined
      ? givenAccount(options.storeUsername)
      : await (outputOf(endpoints.store).isEmbedded
          ? siteAccounts(options)
          : externalAccounts(endpoints, options.data));
  const { json, text } = await command(accounts);
  return printResult(options.json, json, text);
}

/** Generates a new password. Reuses `previous` only if it is a generated name (grafana-XXXXXXXX), so other accounts are safe. */
function generatedLogin(previous: string | undefined, isAvailable: (username: string) => boolean): Login {
  const isOwn = previous !== undefined && /^grafana-[0-9a-f]{8}$/.test(previous) && isAvailable(previous);
  return { username: isOwn ? previous : `grafana-${randomBytes(4).toString('hex')}`, password: generatePassword() };
}

async function siteAccounts(options: StoreOptions): Promise<Accounts> {
  const users = await callSite(options, USERS.list, { query: { invited: 'false' } });
  const isSuitable = (name: string): boolean =>
    users.some(({ username, role }) => username === name && role === 'reader');
  return {
    isSuitable,
    next: (previous) => generatedLogin(previous, isSuitable),
    async save({ username, password }) {
      if (isSuitable(username)) await callSite(options, USERS.reset, { params: { username }, body: { password } });
      else await callSite(options, USERS.add, { body: { username, role: 'reader', password } });
    },
  };
}

function givenAccount(username: string): Accounts {
  const password = process.env['GRAFANA_STORE_PASSWORD'];
  if (!password) throw new LatticeError('USAGE', '--store-username needs its password in GRAFANA_STORE_PASSWORD.');
  return { isSuitable: (name) => name === username, next: () => ({ username, password }), save: async () => {} };
}

/** Finds a read-only login for an external store. Grafana never gets the gateways' credentials, since those can write. */
async function externalAccounts(endpoints: Endpoints, data: string): Promise<Accounts> {
  const status = await queryStatus(endpoints, undefined);
  const save = async (): Promise<void> => {};
  if (status === 200) return { isSuitable: () => false, next: () => undefined, save };
  const managed = status === undefined ? undefined : await influxAccounts(endpoints, resolve(data));
  const next = (): undefined => {
    // Assumes that no login is needed unless the store asked for one: it may be reachable only from Grafana.
    if (status !== 401 && status !== 403) return undefined;
    throw new LatticeError(
      'USAGE',
      `${storeTitle(endpoints.store)} needs a login, and Lattice cannot create one from here. Create a read-only account, and pass it with --store-username and GRAFANA_STORE_PASSWORD.`,
    );
  };
  return managed ?? { isSuitable: () => true, next, save };
}

/** Undefined unless this folder has the credentials of an InfluxDB 1.x administrator. */
async function influxAccounts({ store }: Endpoints, dataDir: string): Promise<Accounts | undefined> {
  if (!outputOf(store).hasRollups || isContext(dataDir)) return undefined;
  const target = siteEngines(loadSettings(dataDir)).store;
  if (target === undefined) return undefined;
  const execute = async (q: string) => {
    // Sends the query in the body, so that a password in it stays out of the store's access log.
    const form = { contentType: 'application/x-www-form-urlencoded', body: String(new URLSearchParams({ q })) };
    const { body } = await send(target, { method: 'POST', path: '/query', ...form });
    const response = Object(tryParseJson(body));
    return resultSchema.safeParse(response.results?.[0]).data ?? { error: String(response.error), series: [] };
  };
  const users = await execute('SHOW USERS');
  if (users.error !== undefined) return undefined;
  const isSuitable = (username: string): boolean =>
    users.series[0]?.values.some(([name, isAdmin]) => name === username && isAdmin === false) === true;
  return {
    isSuitable,
    next: (previous) => generatedLogin(previous, isSuitable),
    async save({ username, password }) {
      const user = quoteIdentifier(username);
      for (const statement of [
        isSuitable(username)
          ? `SET PASSWORD FOR ${user} = ${quoteLiteral(password)}`
          : `CREATE USER ${user} WITH PASSWORD ${quoteLiteral(password)}`,
        `GRANT READ ON ${quoteIdentifier(store.db)} TO ${user}`,
      ]) {
        const { error } = await execute(statement);
        if (error !== undefined)
          throw new LatticeError('STORE_AUTH', `${storeTitle(store)} did not set up ${username}: ${oneLine(error)}.`);
      }
    },
  };
}

/** The HTTP status of a trivial query; undefined if this machine cannot reach the store. */
export async function queryStatus({ store }: Endpoints, login: Login | undefined): Promise<number | undefined> {
  const request =
    outputOf(store).language === 'metricsql'
      ? { path: '/api/v1/query', parameters: { query: '1' } }
      : { path: '/query', parameters: { db: store.db, q: 'SHOW MEASUREMENTS LIMIT 1' } };
  const answer = send({ url: store.queryUrl ?? store.url, ...login }, { method: 'GET', ...request });
  return (await answer.catch(() => undefined))?.status;
}

async function send(target: { url: string }, request: HttpRequest) {
  const client = new HttpClient({ ...target, timeoutMs: TIMEOUT_MS }, { clock: systemClock });
  try {
    return await client.send(request);
  } catch (cause) {
    throw unreachableAt(new URL(target.url).origin, cause);
  } finally {
    client.close();
  }
}
