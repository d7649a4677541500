import { loginLink, type MeshSecrets, readSecrets } from '../../../core/site/local-mesh/index.ts';
import type { TestMesh } from '../../support/mesh.ts';

export interface ConsoleSession {
  cookie: string;
  csrfToken: string;
  /** A request as the page sends it. */
  // biome-ignore lint/suspicious/noExplicitAny: tests assert on the shape
  send(method: string, path: string, body?: unknown): Promise<{ status: number; body: any }>;
}

export function consoleUrlOf({ endpoints }: TestMesh): string {
  return new URL(endpoints.console).origin;
}

export function loginLinkOf(mesh: TestMesh): string {
  return loginLink(consoleUrlOf(mesh), readSecrets(mesh.dataDir) as MeshSecrets);
}

/** Logs in with a password, or else by the login link. */
export async function logIn(mesh: TestMesh, user?: { username: string; password: string }): Promise<ConsoleSession> {
  const url = consoleUrlOf(mesh);
  const login = await (user === undefined
    ? fetch(loginLinkOf(mesh), { redirect: 'manual' })
    : fetch(`${url}/login`, { method: 'POST', body: new URLSearchParams(user), redirect: 'manual' }));
  if (login.status !== 303) throw new Error(`The login returned HTTP ${login.status}.`);
  const cookie = login.headers.get('set-cookie')?.split(';')[0] as string;
  const { csrfToken } = await (await fetch(`${url}/api/session`, { headers: { cookie } })).json();
  return {
    cookie,
    csrfToken,
    async send(method, path, body) {
      const headers = { cookie, origin: url, 'x-csrf-token': csrfToken, 'content-type': 'application/json' };
      const response = await fetch(url + path, {
        method,
        headers,
        body: body === undefined ? null : JSON.stringify(body),
      });
      const isJson = response.headers.get('content-type')?.startsWith('application/json');
      return { status: response.status, body: await (isJson ? response.json() : response.text()) };
    },
  };
}
