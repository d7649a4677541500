import { once } from 'node:events';
import http from 'node:http';
import https from 'node:https';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { basicAuthHeader } from '../../../../core/auth/index.ts';

/* Grafana's HTTP API, as far as `push` uses it, from its documentation and pkg/api. */

export interface DataSource {
  uid: string;
  name: string;
  type: string;
  access: string;
  url: string;
  basicAuth?: boolean;
  basicAuthUser?: string;
  readOnly?: boolean;
  isDefault?: boolean;
  version?: number;
  jsonData: Record<string, unknown>;
  secureJsonData?: Record<string, string>;
}

interface SavedDashboard {
  dashboard: { uid: string; title: string; id?: number; version?: number };
  meta: { folderUid: string; provisioned: boolean };
}

type Reply = [status: number, body: unknown];

export const TOKENS = { admin: 'glsa_admin', editor: 'glsa_editor' };
const SUB_PATH = '/grafana';
const UID = /^[\w-]{1,40}$/;
const failure = (status: number, message: string): Reply => [status, { message }];

export class MockGrafana {
  readonly dataSources = new Map<string, DataSource>();
  readonly folders = new Map<string, string>();
  readonly dashboards = new Map<string, SavedDashboard>();
  /** Makes the store refuse a panel's query, by returning the reason. */
  refuse: (query: string) => string | undefined = () => undefined;
  /** Every change that succeeded. */
  readonly writes: string[] = [];
  /** The only data source URLs that this mock connects to. It refuses any other without opening a connection. */
  readonly reachable: Set<string>;
  readonly #server = http.createServer(async (request, response) => {
    const { method = '', url = '' } = request;
    if (url.startsWith('/moved')) return void response.writeHead(301, { location: this.url }).end();
    if (!url.startsWith(`${SUB_PATH}/api/`)) return void response.writeHead(200).end('<!DOCTYPE html>');
    const route = `${method} ${url.slice(`${SUB_PATH}/api`.length)}`;
    const [status, body] = await this.#reply(route, request.headers, await text(request));
    if (method !== 'GET' && route !== 'POST /ds/query' && status === 200) this.writes.push(route);
    response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body));
  });

  private constructor(reachable: string[]) {
    this.reachable = new Set(reachable);
  }

  static async start(...reachable: string[]): Promise<MockGrafana> {
    const grafana = new MockGrafana(reachable);
    await once(grafana.#server.listen(0, '127.0.0.1'), 'listening');
    return grafana;
  }

  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}${SUB_PATH}`;
  }

  stop(): void {
    this.#server.close().closeAllConnections();
  }

  async #reply(route: string, headers: http.IncomingHttpHeaders, content: string): Promise<Reply> {
    const role = Object.entries(TOKENS).find(([, token]) => headers.authorization === `Bearer ${token}`)?.[0];
    if (role === undefined) return failure(401, 'Invalid API key');
    if (content !== '' && headers['content-type'] !== 'application/json') return failure(400, 'bad request data');
    if (/^(POST|PUT) \/datasources/.test(route) && role !== 'admin')
      return failure(
        403,
        "You'll need additional permissions to perform this action. Permissions needed: datasources:create",
      );
    if (route.includes('/datasources/uid/') && headers['x-grafana-nocache'] !== 'true')
      return failure(400, 'this request could get a cached data source');
    const body = content === '' ? undefined : JSON.parse(content);
    const uid = /\/(?:uid|folders)\/([^/]+)/.exec(route)?.[1] ?? '';
    const source = this.dataSources.get(uid);
    if (route.includes('/datasources/uid/') && source === undefined) return failure(404, 'Data source not found');
    switch (uid === '' ? route : route.replace(uid, ':uid')) {
      case 'GET /datasources':
        return [200, [...this.dataSources.values()].map(publicPart)];
      case 'GET /datasources/uid/:uid':
        return [200, publicPart(source!)];
      case 'POST /datasources':
        if (this.dataSources.has(body.uid)) return failure(409, 'data source with the same uid already exists');
        return this.#saveDataSource(body);
      case 'PUT /datasources/uid/:uid':
        if (source!.readOnly) return failure(403, 'Cannot update read-only data source');
        if (body.version < source!.version!)
          return failure(409, 'Datasource has already been updated by someone else.');
        return this.#saveDataSource(body, source);
      case 'GET /datasources/uid/:uid/health': {
        const { status, body: message } = await this.query(source!);
        return status === 200 ? [200, { status: 'OK' }] : [400, { status: 'ERROR', message }];
      }
      case 'POST /ds/query': {
        const [{ refId, datasource, query, rawQuery, expr }] = body.queries;
        const queried = this.dataSources.get(datasource.uid);
        if (queried === undefined) return failure(404, 'Data source not found');
        const text = String(queried.type === 'influxdb' ? rawQuery && query : expr);
        const answer = await this.query(queried, text);
        const result = answer.status === 200 ? JSON.parse(answer.body).results?.[0] : { error: answer.body };
        const error = this.refuse(text) ?? result?.error;
        return [
          error ? 400 : 200,
          { results: { [refId]: error ? { error, status: 500 } : { status: 200, frames: [] } } },
        ];
      }
      case 'GET /folders':
        return [200, [...this.folders].map(([uid, title]) => ({ uid, title }))];
      case 'GET /folders/:uid':
        return this.folders.has(uid) ? [200, { uid, title: this.folders.get(uid) }] : failure(404, 'folder not found');
      case 'POST /folders':
        if (this.folders.has(body.uid) || [...this.folders.values()].includes(body.title))
          return failure(409, 'a folder with the same name already exists');
        this.folders.set(body.uid, body.title);
        return [200, body];
      case 'GET /dashboards/uid/:uid':
        return this.dashboards.has(uid) ? [200, this.dashboards.get(uid)] : failure(404, 'Dashboard not found');
      case 'POST /dashboards/db':
        return this.#saveDashboard(body);
      default:
        return failure(404, 'Not found');
    }
  }

  /** Creates or updates a data source. An update replaces every setting, but keeps the secrets that the request omits. */
  #saveDataSource(body: DataSource, old?: DataSource): Reply {
    if (!body.name || !body.type || !body.access || !UID.test(body.uid)) return failure(400, 'bad request data');
    if ([...this.dataSources.values()].some(({ uid, name }) => name === body.name && uid !== body.uid))
      return failure(409, 'data source with the same name already exists');
    const secureJsonData = { ...old?.secureJsonData, ...body.secureJsonData };
    this.dataSources.set(body.uid, { ...body, secureJsonData, readOnly: false, version: (old?.version ?? 0) + 1 });
    return [200, { message: 'Datasource saved' }];
  }

  #saveDashboard({
    dashboard,
    folderUid = '',
    overwrite,
  }: Pick<SavedDashboard, 'dashboard'> & { folderUid?: string; overwrite?: boolean }): Reply {
    const old = this.dashboards.get(dashboard.uid);
    if (!dashboard.title || !UID.test(dashboard.uid)) return failure(400, 'bad request data');
    if (dashboard.id && dashboard.id !== old?.dashboard.id) return failure(404, 'Dashboard not found');
    if (folderUid !== '' && !this.folders.has(folderUid)) return failure(400, 'folder not found');
    if (old?.meta.provisioned) return failure(400, 'Cannot save provisioned dashboard');
    if (old !== undefined && !overwrite) return failure(412, 'The dashboard has been changed by someone else');
    const assigned = { id: old?.dashboard.id ?? this.dashboards.size + 1, version: (old?.dashboard.version ?? 0) + 1 };
    this.dashboards.set(dashboard.uid, {
      dashboard: { ...dashboard, ...assigned },
      meta: { folderUid, provisioned: false },
    });
    return [200, { status: 'success' }];
  }

  /** Sends the health check's query, or another one, with nothing but the data source's settings. */
  query(
    source: DataSource,
    q = source.type === 'influxdb' ? 'SHOW measurements' : '1+1',
  ): Promise<{ status: number; body: string }> {
    const { type, url, basicAuth, basicAuthUser = '', jsonData, secureJsonData = {} } = source;
    if (!this.reachable.has(url)) return Promise.resolve({ status: 0, body: 'dial tcp: connect: connection refused' });
    const path =
      type === 'influxdb'
        ? `/query?${new URLSearchParams({ db: String(jsonData['dbName']), q })}`
        : `/api/v1/query?${new URLSearchParams({ query: q })}`;
    const options = {
      agent: false,
      headers: basicAuth
        ? { authorization: basicAuthHeader(basicAuthUser, secureJsonData['basicAuthPassword'] ?? '') }
        : {},
      ca: jsonData['tlsAuthWithCACert'] ? secureJsonData['tlsCACert'] : [],
      servername: String(jsonData['serverName'] ?? ''),
    };
    return new Promise((resolve) => {
      (url.startsWith('https:') ? https : http)
        .get(url + path, options, async (response) =>
          resolve({ status: response.statusCode ?? 0, body: await text(response) }),
        )
        .on('error', (error) => resolve({ status: 0, body: `tls: ${error.message}` }));
    });
  }
}

function publicPart({ secureJsonData = {}, ...source }: DataSource): object {
  const secureJsonFields = Object.fromEntries(Object.keys(secureJsonData).map((name) => [name, true]));
  return { user: '', basicAuthUser: '', readOnly: false, ...source, secureJsonFields };
}
