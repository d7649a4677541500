import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterEach, expect, test } from 'vitest';
import { askGateways } from '../../../cli/clients/ask-gateways.ts';
import type { Endpoints } from '../../../core/local-mesh/index.ts';

const servers: Server[] = [];
afterEach(() => {
  for (const server of servers.splice(0)) server.close().closeAllConnections();
});

/** Answers with so much of the text, and dies then. */
async function gateway(text: string, sentChars = text.length): Promise<{ id: string; http: string; pid: number }> {
  const server = createServer((_request, response) => {
    response.writeHead(200, { 'content-type': 'application/json', 'content-length': text.length });
    response.write(text.slice(0, sentChars), () => {
      if (sentChars < text.length) setTimeout(() => response.destroy(), 20);
      else response.end();
    });
  });
  servers.push(server);
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  return { id: 'gateway', http: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, pid: 0 };
}

const mesh = (...gateways: Endpoints['gateways']) =>
  ({ gateways, username: 'operator', password: 'right' }) as Partial<Endpoints> as Endpoints;

test('an answer that breaks off is not taken for none: another gateway is asked', async () => {
  const text = JSON.stringify({ version: 3 });
  expect(await askGateways(mesh(await gateway(text, 5), await gateway(text)), '/desired')).toEqual({ version: 3 });
  await expect(askGateways(mesh(await gateway(text, 5)), '/desired')).rejects.toMatchObject({ code: 'UNREACHABLE' });
});

test('a change whose answer breaks off may have been made, and nobody else is asked for it', async () => {
  const text = JSON.stringify({ pendingSites: [] });
  const asked = askGateways(mesh(await gateway(text, 5), await gateway(text)), '/changes', {});
  await expect(asked).rejects.toMatchObject({ code: 'COORDINATION_TIMEOUT' });
});
