import { once } from 'node:events';
import { connect } from 'node:net';
import { expect, it } from 'vitest';
import { startSite } from '../../support/in-process/index.ts';
import { consoleUrlOf, logIn } from '../support/session.ts';

it.each(['destroy', 'resetAndDestroy'] as const)('keeps the session of a request that ends by %s', async (end) => {
  const { node, clock } = await startSite();
  const session = await logIn(node);
  const { host, hostname, port } = new URL(consoleUrlOf(node));
  for (let round = 0; round < 3; round++) {
    // The console then reads its settings again before it looks at the request.
    await clock.advance(10_000, { stepMs: 1_000 });
    const socket = connect(Number(port), hostname);
    await once(socket, 'connect');
    socket.write(`GET /api/session HTTP/1.1\r\nHost: ${host}\r\nCookie: ${session.cookie}\r\n\r\n`, () =>
      socket[end](),
    );
    await once(socket, 'close');
    expect((await session.send('GET', '/api/session')).status).toBe(200);
  }
});
