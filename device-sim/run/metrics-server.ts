import { once } from 'node:events';
import { createServer } from 'node:http';
import { listenError } from '../../core/base/process/index.ts';
import { metricsPage } from '../../core/net/http/index.ts';
import type { Fleet } from '../fleet.ts';
import { fillMetrics } from '../summary/index.ts';

/** Loopback only, since there is no authentication. */
const HOST = '127.0.0.1';

/** Serves Prometheus /metrics. Throws PORT_TAKEN. */
export async function serveMetrics(fleet: Fleet, port: number): Promise<{ close(): void }> {
  const page = metricsPage((registry) => fillMetrics(registry, fleet.summary()));
  const server = createServer((request, response) => {
    if (request.url !== '/metrics') {
      response.writeHead(404).end('See /metrics.\n');
      return;
    }
    page.text().then(
      (text) => response.writeHead(200, { 'content-type': page.contentType }).end(text),
      () => response.writeHead(500).end(),
    );
  });
  server.listen(port, HOST);
  try {
    await once(server, 'listening');
  } catch (error) {
    throw listenError(error, HOST, port);
  }
  return {
    close() {
      server.close();
      server.closeAllConnections();
    },
  };
}
