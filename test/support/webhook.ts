import { once } from 'node:events';
import { createServer, type IncomingHttpHeaders, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import type { AlertNotification } from '../../core/protocol/index.ts';

/** A webhook on loopback that records every request. */
export class WebhookReceiver {
  readonly requests: { path: string; headers: IncomingHttpHeaders; body: string }[] = [];
  /** Answers each request. Tests replace it to make the webhook fail or hang. */
  respond = (response: ServerResponse): void => void response.end();
  readonly #server = createServer(async (request, response) => {
    this.requests.push({ path: request.url ?? '', headers: request.headers, body: await text(request) });
    this.respond(response);
  });

  static async start(port = 0): Promise<WebhookReceiver> {
    const receiver = new WebhookReceiver();
    await once(receiver.#server.listen(port, '127.0.0.1'), 'listening');
    return receiver;
  }

  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}/hook/s3cr3t`;
  }

  /** The bodies of a JSON webhook. */
  get notifications(): AlertNotification[] {
    return this.requests.map(({ body }) => JSON.parse(body));
  }

  get states(): string[] {
    return this.notifications.map(({ state }) => state);
  }

  async stop(): Promise<void> {
    this.#server.closeAllConnections();
    await once(this.#server.close(), 'close');
  }
}
