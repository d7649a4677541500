import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { onTestFinished } from 'vitest';
import type { Endpoints } from '../../../../core/site/local-mesh/index.ts';
import { JSON_HEADERS } from '../../support/gateways.ts';

/** A site whose gateway lists these finished edits. */
export async function siteWith(edits: object[], renamed: string[][] = []): Promise<Endpoints> {
  const server = createServer(({ url }, response) => {
    const body = url?.endsWith('/log')
      ? edits.map((edit, at) => ({ edit: { id: `e${at}`, summary: '', by: 'admin', ...edit }, isDone: true }))
      : { edits: [], renamed };
    response.writeHead(200, JSON_HEADERS).end(JSON.stringify(body));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const gateways = [{ name: 'g1', http: `http://127.0.0.1:${(server.address() as AddressInfo).port}` }];
  return { site: 'home', username: 'admin', password: 'secret', gateways } as unknown as Endpoints;
}
