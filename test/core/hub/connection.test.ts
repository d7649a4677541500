import { once } from 'node:events';
import { createServer } from 'node:http';
import { type AddressInfo, Socket } from 'node:net';
import { expect, it, onTestFinished, vi } from 'vitest';
import { VirtualClock } from '../../../core/base/time/index.ts';
import { Connection, RequestTimeout } from '../../../core/hub/connection.ts';

it('keeps one socket, and probes it only after an idle one was dropped silently', async () => {
  const clock = new VirtualClock();
  const seen: string[] = [];
  const server = createServer(({ url, headers, socket }, response) => {
    if (seen.push(`${url} ${Object.keys(headers)} ${socket.remotePort}`) === 3) clock.advance(1_000);
    else response.end();
  }).listen(0, '127.0.0.1');
  server.keepAliveTimeout = 0;
  await once(server, 'listening');
  const connection = new Connection(`http://127.0.0.1:${(server.address() as AddressInfo).port}/farm/`, clock);
  const probing = vi.spyOn(Socket.prototype, 'setKeepAlive');
  onTestFinished(() => {
    probing.mockRestore();
    connection.close();
    server.close();
  });
  const post = () => connection.post(Buffer.of(1), 1_000, new AbortController().signal);
  await post();
  await post();
  expect(seen).toEqual([expect.stringContaining('/farm/uplink user-agent,host,content-length '), seen[0]]);
  expect(probing).toHaveBeenLastCalledWith(true, 600_000);
  clock.advance(240_000);
  await expect(post()).rejects.toBeInstanceOf(RequestTimeout);
  expect(connection.wasStale).toBe(true);
  await post();
  expect(probing).toHaveBeenLastCalledWith(true, 108_000);
});
