import { resolve } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { z } from 'zod';
import { oneLine } from '../../../core/base/command/output.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import { hostOf, isLoopback } from '../../../core/net/index.ts';
import { loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import { dashboardsOf, FOLDER_TITLE, languageOf, panelFault, setOf } from '../../../dashboards/grafana/index.ts';
import { withAccounts } from './accounts.ts';
import { GrafanaApi } from './api.ts';
import { homePath, type StoreOptions } from './data-source.ts';
import { type Change, isNetworkFault, type PushedDataSource, pushDataSource } from './push-data-source.ts';

interface PushOptions extends StoreOptions {
  url: string;
  token: string;
  name?: string | undefined;
}

const FOLDER_UID = 'lattice';
const folderSchema = z.object({ uid: z.string(), title: z.string() });
const dashboardSchema = z.object({
  dashboard: z.record(z.string(), z.unknown()),
  meta: z.object({ provisioned: z.boolean().optional(), folderUid: z.string().optional() }),
});

export async function grafanaPush(options: PushOptions): Promise<number> {
  const grafana = new GrafanaApi(options.url, options.token);
  if (options.name !== undefined && !/^[^\p{Cc}]{1,100}$/u.test(options.name))
    throw new LatticeError('USAGE', '--name is one line of 1 to 100 characters.');
  const endpoints = loadEndpoints(resolve(options.data));
  const language = languageOf(endpoints);
  return withAccounts(options, endpoints, async (accounts) => {
    const { fault, ...dataSource } = await pushDataSource({ grafana, endpoints, accounts, options });
    const set = (await readsInfluxDb(grafana)) ? language : setOf(endpoints);
    const dashboards = await pushDashboards(grafana, dashboardsOf(set));
    if (fault !== undefined) throw noStore(dataSource, fault);
    const failure = await panelFault(
      endpoints,
      systemClock.wallMs(),
      (query) =>
        grafana.queryFault(
          dataSource.uid,
          language === 'influxql' ? { query, rawQuery: true } : { expr: query, instant: true },
        ),
      set,
    );
    if (failure !== undefined)
      throw new LatticeError('GRAFANA_PANEL_FAILED', `The dashboards are in place, but ${failure}.`);
    const link = `${grafana.url}${homePath(language)}${options.name === undefined ? '' : `?var-datasource=${dataSource.uid}`}`;
    return { json: { link, dataSource, dashboards }, text: summary(dataSource, dashboards, link) };
  });
}

/**
 * Whether any site has added an InfluxDB data source to this Grafana. All sites share one set of dashboards, which must then avoid queries
 * that only the embedded store supports.
 */
async function readsInfluxDb(grafana: GrafanaApi): Promise<boolean> {
  const pushed = z.object({ jsonData: z.object({ lattice: z.object({ driver: z.literal('influx') }) }) });
  return (await grafana.get('/api/datasources', z.array(z.unknown()))).some((each) => pushed.safeParse(each).success);
}

async function pushDashboards(grafana: GrafanaApi, dashboards: ReturnType<typeof dashboardsOf>) {
  const results: { uid: string; title: string; change: Change }[] = [];
  let folderUid: string | undefined;
  for (const dashboard of dashboards) {
    const { uid, title } = dashboard;
    const found = await grafana.find(`/api/dashboards/uid/${uid}`, dashboardSchema);
    const { id: _id, version: _version, ...content } = found?.dashboard ?? {};
    if (found?.meta.provisioned || isDeepStrictEqual(content, dashboard)) {
      results.push({ uid, title, change: found?.meta.provisioned ? 'provisioned' : 'unchanged' });
      continue;
    }
    if (found === undefined) folderUid ??= await ensureFolder(grafana);
    await grafana.send('POST', '/api/dashboards/db', {
      dashboard,
      // A dashboard that the user has moved stays where it is.
      folderUid: found === undefined ? folderUid : found.meta.folderUid,
      overwrite: true,
      message: 'lattice grafana push',
    });
    results.push({ uid, title, change: found === undefined ? 'created' : 'updated' });
  }
  return results;
}

/** Finds or creates the dashboard folder. Also matches by title, since provisioning creates it with a random uid. */
async function ensureFolder(grafana: GrafanaApi): Promise<string> {
  const folders = await grafana.get('/api/folders', z.array(folderSchema));
  const found =
    folders.find(({ title }) => title === FOLDER_TITLE) ??
    (await grafana.find(`/api/folders/${FOLDER_UID}`, folderSchema));
  if (found === undefined) await grafana.send('POST', '/api/folders', { uid: FOLDER_UID, title: FOLDER_TITLE });
  return found?.uid ?? FOLDER_UID;
}

function noStore({ url, change }: PushedDataSource, fault: string): LatticeError {
  const hint =
    change === 'provisioned'
      ? ' The data source is provisioned from a file: correct it there, or replace the files with `lattice grafana export`.'
      : isNetworkFault(fault) && isLoopback(hostOf(url))
        ? ' In a container, that address is the container itself.'
        : '';
  return new LatticeError(
    'GRAFANA_NO_STORE',
    `The dashboards are in place, but Grafana cannot query ${oneLine(url)}: ${fault}.${hint}`,
  );
}

function summary(source: PushedDataSource, dashboards: { change: Change }[], link: string): string {
  const changes = dashboards.map(({ change }) => change);
  const counts = [...new Set(changes)].map((change) => `${changes.filter((each) => each === change).length} ${change}`);
  const previous = source.previousUrl === undefined ? '' : ` (was ${oneLine(source.previousUrl)})`;
  return [
    `Data source  ${oneLine(source.name)}, ${source.change}`,
    `Store        ${oneLine(source.url)}${previous}; Grafana can query it`,
    `Account      ${oneLine(source.username ?? 'none; the store does not ask for one')}`,
    `Dashboards   ${counts.join(', ')}`,
    ...([source.change, ...changes].includes('provisioned')
      ? ["\nGrafana's API cannot change what is provisioned from files; update those with `lattice grafana export`."]
      : []),
    `\nOpen ${link}`,
  ].join('\n');
}
