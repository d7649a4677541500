import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { z } from 'zod';
import { oneLine } from '../../../core/base/command/output.ts';
import { shellQuote } from '../../../core/base/command/shell-quote.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { hostOf, isLoopback } from '../../../core/net/index.ts';
import type { Endpoints } from '../../../core/site/local-mesh/index.ts';
import { DATA_SOURCES, languageOf, storeUrlsOf } from '../../../dashboards/grafana/index.ts';
import type { Accounts } from './accounts.ts';
import type { GrafanaApi } from './api.ts';
import { accessTo, givenStoreUrl, type StoreOptions, settingsOf, shortHash } from './data-source.ts';

export type Change = 'created' | 'updated' | 'unchanged' | 'provisioned';

export interface PushedDataSource {
  uid: string;
  name: string;
  url: string;
  username: string | undefined;
  change: Change;
  /** Set if the data source pointed somewhere else. */
  previousUrl?: string;
  /** Why Grafana cannot query the store. */
  fault?: string | undefined;
}

/** Keeps unknown fields, because an update replaces the whole data source, including what the user has set. */
const dataSourceSchema = z.looseObject({
  name: z.string(),
  url: z.string(),
  readOnly: z.boolean(),
  user: z.string().default(''),
  basicAuthUser: z.string().default(''),
  jsonData: z.record(z.string(), z.unknown()).nullish(),
  secureJsonFields: z.record(z.string(), z.boolean()).nullish(),
});
type DataSource = z.infer<typeof dataSourceSchema>;

/** Retry delays while a new account reaches the store. There are too few attempts to trigger the store's login throttling. */
const CHECK_DELAYS_MS = [0, 250, 500, 1_000, 2_000];

/** Matches the errors that Grafana (written in Go) reports when a connection fails before any login. */
export const isNetworkFault = (fault: string): boolean =>
  /dial tcp|no such host|timeout|deadline exceeded|x509|tls:|connection re/i.test(fault);

interface Push {
  grafana: GrafanaApi;
  endpoints: Endpoints;
  accounts: Accounts;
  options: StoreOptions & { name?: string | undefined };
}

export async function pushDataSource(push: Push): Promise<PushedDataSource> {
  const { grafana, endpoints, accounts, options } = push;
  const standard = DATA_SOURCES[languageOf(endpoints)];
  const uid = options.name === undefined ? standard.uid : `${standard.uid}-${shortHash(options.name)}`;
  const path = `/api/datasources/uid/${uid}`;
  const all = await grafana.get('/api/datasources', z.array(z.object({ name: z.string() })));
  const found = await grafana.find(path, dataSourceSchema);
  if (found?.readOnly) {
    const { name, url, basicAuthUser, user } = found;
    const fault = await grafana.dataSourceFault(uid);
    return { uid, name, url, username: basicAuthUser || user || undefined, change: 'provisioned', fault };
  }

  // Appends the uid if another data source already has the name, since Grafana requires unique names.
  const wanted = options.name ?? standard.name;
  const name = found?.name ?? (all.some((other) => other.name === wanted) ? `${wanted} (${uid})` : wanted);
  const { access, remembered } = accessOf(push, found);
  const previous = found?.basicAuthUser || undefined;
  const write = async (current: DataSource | undefined, keepsLogin: boolean) => {
    const login = keepsLogin ? undefined : accounts.next(previous);
    const username = keepsLogin ? previous : login?.username;
    const settings = settingsOf(endpoints, access, username);
    const body = {
      ...current,
      ...settings,
      uid,
      name,
      jsonData: { ...current?.jsonData, ...settings.jsonData, ...remembered },
    };
    if (login === undefined && isDeepStrictEqual(body, current)) return { username, isChanged: false };
    const secureJsonData = { basicAuthPassword: login?.password, tlsCACert: access.ca };
    await grafana.send(current ? 'PUT' : 'POST', current ? path : '/api/datasources', { ...body, secureJsonData });
    // Creates the account only after Grafana accepts the data source, so that a rejected token leaves no account behind.
    if (login !== undefined) await accounts.save(login);
    return { username, isChanged: true };
  };
  const check = async (isLoginNew: boolean): Promise<string | undefined> => {
    let fault: string | undefined;
    for (const delayMs of isLoginNew ? CHECK_DELAYS_MS : [0]) {
      await sleep(delayMs);
      fault = await grafana.dataSourceFault(uid);
      if (fault === undefined || isNetworkFault(fault)) break;
    }
    return fault;
  };

  const keepsLogin =
    previous !== undefined && found?.secureJsonFields?.['basicAuthPassword'] === true && accounts.isSuitable(previous);
  let written = await write(found, keepsLogin);
  let fault = await check(!keepsLogin && written.username !== undefined);
  // Replaces the login if the health check fails to authenticate. Grafana never reveals a saved password for comparison.
  if (keepsLogin && fault !== undefined && !isNetworkFault(fault) && /auth|password|credential|40[13]/i.test(fault)) {
    written = await write(await grafana.get(path, dataSourceSchema), false);
    fault = await check(true);
  }
  const change = found === undefined ? 'created' : written.isChanged ? 'updated' : 'unchanged';
  const moved = found !== undefined && found.url !== access.url && { previousUrl: found.url };
  return { uid, name, url: access.url, username: written.username, change, ...moved, fault };
}

/** The data source remembers `--store-url` and `--store-ca`, so that a push without them does not undo them. */
function accessOf({ grafana, endpoints, options }: Push, found: DataSource | undefined) {
  const last = z
    .object({
      driver: z.string(),
      url: z.string().optional(),
      ca: z.string().optional(),
      caHash: z.string().optional(),
    })
    .safeParse(found?.jsonData?.['lattice']).data;
  const driver = endpoints.store.driver ?? 'embedded';
  const kept = last?.driver === driver ? last : undefined;
  const urls = storeUrlsOf(endpoints);
  const given = givenStoreUrl(options) ?? (kept?.url && found?.url);
  const url = given ?? urls.find((each) => each === found?.url && !isLoopback(hostOf(each))) ?? (urls[0] as string);
  if (given === undefined && isLoopback(hostOf(url)) && !isLoopback(hostOf(grafana.url))) {
    throw new LatticeError(
      'GRAFANA_NO_STORE',
      `The store is at ${url}, which a Grafana at ${oneLine(hostOf(grafana.url))} can reach only if it runs on this machine. If it does, add --store-url ${shellQuote(url)}.`,
    );
  }
  const ca = options.storeCa === undefined ? kept?.ca : options.storeCa === 'system' ? 'system' : 'file';
  const access = accessTo(endpoints, url, options.storeCa ?? (ca === undefined ? undefined : 'system'));
  // Without --store-ca, keeps the CA certificate that an earlier push uploaded to Grafana.
  const keepsFile = options.storeCa === undefined && ca === 'file';
  const caHash = keepsFile ? kept?.caHash : access.ca && shortHash(access.ca);
  const lattice = { driver, ...(given && { url: 'given' }), ...(ca && { ca }), ...(caHash && { caHash }) };
  return { access, remembered: { lattice, ...(keepsFile && { tlsAuthWithCACert: true }) } };
}
