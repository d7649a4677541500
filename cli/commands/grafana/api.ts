import { z } from 'zod';
import { tryParseJson } from '../../../core/base/bytes/index.ts';
import { oneLine } from '../../../core/base/command/output.ts';
import { fetchFaultOf, LatticeError } from '../../../core/base/errors/index.ts';

/** Longer than the 30 s for which Grafana waits for a data source. */
const TIMEOUT_MS = 45_000;

const resultSchema = z.object({ results: z.object({ A: z.object({ error: z.string().optional() }) }) });

export class GrafanaApi {
  readonly url: string;
  readonly #token: string;

  constructor(url: string, token: string) {
    this.url = baseUrl('--url', url, 'http://localhost:3000');
    this.#token = token.trim();
    // Validates the token here, because fetch's error for an invalid header would print it.
    if (!/^[!-~]+$/.test(this.#token)) throw new LatticeError('USAGE', 'The token is empty or has invalid characters.');
  }

  /** Throws GRAFANA_UNREACHABLE, GRAFANA_AUTH, GRAFANA_REJECTED. */
  async get<T>(path: string, schema: z.ZodType<T>): Promise<T> {
    return this.#parse(schema, await this.#request('GET', path));
  }

  /** Undefined if there is no such resource. */
  async find<T>(path: string, schema: z.ZodType<T>): Promise<T | undefined> {
    const { status, body } = await this.#request('GET', path, undefined, [404]);
    return status === 404 ? undefined : this.#parse(schema, { body });
  }

  async send(method: 'POST' | 'PUT', path: string, body: object): Promise<void> {
    await this.#request(method, path, body);
  }

  /** Has Grafana query the store, like "Save & test". Resolves with the reason if that fails. */
  async dataSourceFault(uid: string): Promise<string | undefined> {
    const { status, body } = await this.#request('GET', `/api/datasources/uid/${uid}/health`, undefined, [400, 500]);
    return status === 200 ? undefined : messageIn(body);
  }

  /** Has Grafana run a query as a panel does; `target` has the data source's own fields. Resolves with the reason if that fails. */
  async queryFault(uid: string, target: object): Promise<string | undefined> {
    const request = { from: 'now-1h', to: 'now', queries: [{ refId: 'A', datasource: { uid }, ...target }] };
    // A proxy may pass only the routes that set Grafana up; the health check then has to do.
    const { status, body } = await this.#request('POST', '/api/ds/query', request, [400, 404, 500]);
    const error = resultSchema.safeParse(body).data?.results.A.error;
    return error ?? (status === 400 || status === 500 ? messageIn(body) : undefined);
  }

  #parse<T>(schema: z.ZodType<T>, { body }: { body: unknown }): T {
    const { data } = schema.safeParse(body);
    if (data === undefined) throw this.#notGrafana('sent an unexpected response');
    return data;
  }

  #notGrafana(what: string): LatticeError {
    return new LatticeError('GRAFANA_UNREACHABLE', `${this.url} ${what}; this is not the root of Grafana's API.`);
  }

  async #request(method: string, path: string, content?: object, expected: number[] = []) {
    const { status, headers, text } = await fetch(this.url + path, {
      method,
      headers: {
        authorization: `Bearer ${this.#token}`,
        accept: 'application/json',
        'content-type': 'application/json',
        // Grafana caches a data source for 5 s, so a check right after a change would use the old settings.
        'x-grafana-nocache': 'true',
      },
      ...(content && { body: JSON.stringify(content) }),
      // Does not follow redirects, which would drop the token or turn a POST into a GET.
      redirect: 'manual',
      signal: AbortSignal.timeout(TIMEOUT_MS),
    })
      .then(async (response) => ({ status: response.status, headers: response.headers, text: await response.text() }))
      .catch((cause: unknown) => {
        throw new LatticeError('GRAFANA_UNREACHABLE', `${this.url}: ${fetchFaultOf(cause)}.`, { cause });
      });
    const body = tryParseJson(text);
    if (status >= 300 && status < 400) throw this.#notGrafana(`redirects to ${oneLine(headers.get('location') ?? '')}`);
    if (status === 401) throw new LatticeError('GRAFANA_AUTH', `${this.url} rejected the token: ${messageIn(body)}.`);
    if (status === 403)
      throw new LatticeError('GRAFANA_AUTH', `The token may not ${method} ${path}: ${messageIn(body)}.`);
    if (status >= 502) throw new LatticeError('GRAFANA_UNREACHABLE', `${this.url} returned HTTP ${status}.`);
    if (body === undefined || (status === 404 && method === 'GET' && !expected.includes(status)))
      throw this.#notGrafana(`answered ${path} with HTTP ${status}${body === undefined ? ' and no JSON' : ''}`);
    if (status >= 400 && !expected.includes(status))
      throw new LatticeError('GRAFANA_REJECTED', `${method} ${path} failed with HTTP ${status}: ${messageIn(body)}.`);
    return { status, body };
  }
}

const messageIn = (body: unknown): string =>
  oneLine(String(Object(body).message ?? 'no reason given'), 300).replace(/[. ]+$/, '');

/** Parses a URL option and drops trailing slashes. Throws USAGE without echoing the text, which may hold a password. */
export function baseUrl(option: string, text: string, example: string): string {
  const url = /^https?:\/\//i.test(text) && URL.canParse(text) ? new URL(text) : undefined;
  if (url === undefined || url.username !== '' || url.password !== '')
    throw new LatticeError('USAGE', `${option} must be a URL without credentials, such as ${example}.`);
  return url.origin + url.pathname.replace(/\/+$/, '');
}
