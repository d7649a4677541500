import type { IncomingMessage, ServerResponse } from 'node:http';
import { codeOf, LatticeError } from '../../../core/base/errors/index.ts';
import type { Quota } from '../../../core/base/structures/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import { BODY_BYTES_MAX } from '../../../core/hub/envelope.ts';
import { HEADER_BYTES } from '../../../core/hub/handshake.ts';
import type { Outcome, Sessions } from './sessions.ts';

/** How long an idle connection stays open. It exceeds the time between an idle site's heartbeats, so the site need not reconnect. */
const KEEP_ALIVE_MS = 600_000;
/** Timeouts for receiving a request: `anonymous` until its header has identified a site's session, then `site` for the rest of the body. */
const ARRIVAL_MS = { anonymous: 60_000, site: 600_000 };

/** Serves a connected site's request. The response has as few headers as HTTP allows, since the site's connection may be metered. */
export async function serveRequest(
  request: IncomingMessage,
  response: ServerResponse,
  { sessions, clock, bodies }: { sessions: Sessions; clock: Clock; bodies: Quota },
): Promise<void> {
  const { socket } = request;
  const length = Number(request.headers['content-length']);
  const chunks: Buffer[] = [];
  const stream = request.iterator({ destroyOnReturn: false });
  let received = 0;
  let deadline = clock.setTimer(ARRIVAL_MS.anonymous, () => socket.destroy());
  request.once('close', () => deadline.cancel());
  socket.setTimeout(0);

  async function readUpTo(bytes: number): Promise<Buffer> {
    while (received < bytes) {
      const { value } = await stream.next();
      chunks.push(value);
      received += value.length;
    }
    return Buffer.concat(chunks, bytes);
  }
  async function readRest(site?: string): Promise<Buffer> {
    if (site !== undefined) {
      if (!bodies.takeUntilClosed(response, site, length)) throw new LatticeError('QUOTA_EXCEEDED', 'The hub is busy.');
      deadline.cancel();
      deadline = clock.setTimer(ARRIVAL_MS.site, () => socket.destroy());
    }
    return (await readUpTo(length).finally(() => deadline.cancel())).subarray(HEADER_BYTES);
  }
  async function decide(): Promise<Outcome> {
    if (!(length > HEADER_BYTES)) return 400;
    if (length > BODY_BYTES_MAX) return 413;
    const onLimit = (site: string): void => bodies.noteRefusal(site);
    return sessions.respond(await readUpTo(HEADER_BYTES), { bytes: length - HEADER_BYTES, read: readRest, onLimit });
  }

  const outcome = await decide().catch((error) => (codeOf(error) === 'QUOTA_EXCEEDED' ? 429 : 400));
  // Read and discard the rest of the request body. Closing the socket instead could keep the response from reaching the client.
  await stream.return?.();
  request.resume();
  response.sendDate = false;
  response.removeHeader('connection');
  if (typeof outcome === 'number') response.writeHead(outcome, { 'content-length': 0 }).end();
  else response.end(outcome, () => socket.setTimeout(KEEP_ALIVE_MS));
}
