import { request } from 'node:https';
import { text } from 'node:stream/consumers';
import { z } from 'zod';
import { basicAuthHeader } from '../../../../core/auth/index.ts';
import { systemClock } from '../../../../core/base/time/index.ts';
import { gatewayRequest } from '../../../../core/clients/gateway-client/index.ts';
import { HubClient } from '../../../../core/hub/client.ts';
import { credentialOf, parseToken } from '../../../../core/hub/token.ts';
import { pinnedTo } from '../../../../core/net/links/index.ts';
import { nodeRequest } from '../../../../core/site/local-mesh/node-client.ts';
import type { AuditEntry } from '../../../../gateway/cluster/audit-log/index.ts';
import { decodeToken } from '../../../../server/tokens.ts';
import { consoleUrlOf } from '../../../dashboards/support/session.ts';
import { eventually } from '../../../support/eventually.ts';
import { TestClock, type TestNode } from '../../../support/in-process/index.ts';

const BOARDS_CACHE_MS = 2_000;

export type User = { username: string; password: string };

/** Calls a node's gateway without the command line. */
export async function direct({ endpoints }: TestNode, account: User, route: string, body?: unknown, headers = {}) {
  const [method = '', path] = route.split(' ');
  const response = await gatewayRequest(`${endpoints.gateways[0]?.http}${path}`, { account, method, body, headers });
  return { status: response.status, body: await response.json().catch(() => undefined) };
}

/** Calls a node's own API without the command line. */
export function atNode({ endpoints }: TestNode, user: User, path: string, body?: unknown, more = {}) {
  const { url, keyPin } = endpoints.nodes![0]!;
  const headers = { authorization: basicAuthHeader(user.username, user.password), ...more };
  return nodeRequest(url + path, { ca: endpoints.ca, ...pinnedTo(keyPin), headers, body, schema: z.any() });
}

export async function addOperator(node: TestNode, name: string, at = node): Promise<User> {
  const user = await node.json(`user add ${name} --role operator`);
  await eventually(async () => {
    await atNode(at, user, '/v1/nodes');
    if ((await direct(at, user, 'GET /users')).status !== 200) throw new Error(`${name} cannot log in yet.`);
  });
  return user;
}

/** Whether the node that issued a join token accepts it. The token stays unused. */
export function admits({ endpoints }: TestNode, token: string): Promise<boolean> {
  const { at, key, secret } = decodeToken(token);
  const options = { ca: endpoints.ca, ...pinnedTo(key), body: { secret }, schema: z.unknown() };
  return nodeRequest(`https://${at[0]}/v1/join/offline`, options).then(
    () => true,
    (error) => (error.code.startsWith('TOKEN_') ? false : Promise.reject(error)),
  );
}

/** Whether an install line's URL returns the installer. The line stays unused. */
export async function installs({ endpoints }: TestNode, line: string): Promise<boolean> {
  const url = /https:[^\s']+/.exec(line)![0];
  const script = await new Promise<string>((resolve, reject) =>
    request(url, { ca: endpoints.ca, agent: false }, (response) => resolve(text(response)))
      .on('error', reject)
      .end(),
  );
  return !script.includes('Get a new line.');
}

export async function opens(node: TestNode, secret: string): Promise<boolean> {
  await TestClock.current?.advance(BOARDS_CACHE_MS);
  const { status } = await fetch(`${consoleUrlOf(node)}/api/wall`, { headers: { 'x-board-link': secret } });
  if (status >= 500) throw new Error(`The console returned HTTP ${status}.`);
  return status === 200;
}

function enrols(token: string): Promise<boolean> {
  const client = new HubClient(credentialOf(parseToken(token)), { node: 'gateway-1', clock: systemClock });
  return client
    .enrol()
    .then(
      () => true,
      (error) => (error.code === 'HUB_UNREACHABLE' ? Promise.reject(error) : false),
    )
    .finally(() => client.close());
}

/** Issues one token of each kind, about `name`. `working` tries them all, which uses up those that work only once. */
export async function issueAll(node: TestNode, user: User, name: string) {
  const post = async (path: string, body: object) => {
    const response = await direct(node, user, `POST ${path}`, body);
    if (response.status !== 200) throw new Error(JSON.stringify(response.body));
    return response.body;
  };
  const { token } = await atNode(node, user, '/v1/tokens', { ttlMs: 30 * 86_400_000 });
  const { line } = await post(`/devices/home/${name}-pi/install-line`, {});
  const { path } = await post('/invitations', { username: `${name}-guest`, role: 'operator' });
  const { secret } = await post(`/boards/${(await post('/boards', { name })).id}/links`, { name: 'Hall' });
  const hub = await post('/hub/invitations', { name: `${name}-site` });
  const accepts = async () => {
    const body = new URLSearchParams({ password: 'a long enough password' });
    return (await fetch(consoleUrlOf(node) + path, { method: 'POST', body, redirect: 'manual' })).status === 303;
  };
  const working = async (): Promise<string[]> =>
    Object.entries({
      join: await admits(node, token),
      install: await installs(node, line),
      invitation: await accepts(),
      link: await opens(node, secret),
      hub: await enrols(hub.token),
    }).flatMap(([kind, works]) => (works ? kind : []));
  return { token, line, secret, working };
}

export async function auditEntries(node: TestNode): Promise<AuditEntry[]> {
  const { body } = await direct(node, node.endpoints, 'GET /v1/coordination/range?prefix=lattice/ledger/entries/');
  return body.keyValues.map(({ value }: { value: string }) => JSON.parse(value));
}
