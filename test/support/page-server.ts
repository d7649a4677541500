import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { onTestFinished } from 'vitest';

type Page = string | object | ((parameters: URLSearchParams) => object);

/** Serves these paths on loopback until the test ends, and returns its URL. A function gets the query string and the posted form. */
export async function servePages(pages: Record<string, Page>): Promise<string> {
  const server = createServer(async (request, response) => {
    const [path = '', query = ''] = (request.url ?? '').split('?');
    const page = pages[path];
    const body = typeof page === 'function' ? page(new URLSearchParams(`${query}&${await text(request)}`)) : page;
    response.writeHead(body === undefined ? 404 : 200).end(typeof body === 'object' ? JSON.stringify(body) : body);
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => void server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}
