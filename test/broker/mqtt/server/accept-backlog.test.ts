import { once } from 'node:events';
import net from 'node:net';
import { expect, it, onTestFinished, vi } from 'vitest';
import { adaptBacklog } from '../../../../broker/mqtt/server/accept-backlog.ts';
import { VirtualClock } from '../../../../core/base/time/index.ts';

it('limits the backlog to two seconds of accepts while the broker is saturated, and keeps listening', async () => {
  const [server, clock] = [net.createServer().listen(0, '127.0.0.1'), new VirtualClock()];
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const listen = vi.spyOn(server._handle, 'listen');
  const loopBusy = vi.fn();
  adaptBacklog(server, clock, loopBusy);
  const accept = async (count, busy) => {
    loopBusy.mockReturnValue(busy);
    for (let left = count; left > 0; left--) {
      if (left === 1) clock.advance(1_000);
      const client = net.connect(server.address().port, '127.0.0.1');
      const [socket] = await once(server, 'connection');
      socket.destroy();
      client.on('error', () => {}).destroy();
    }
  };
  await accept(100, 1);
  await accept(1, 1);
  await accept(10, 1);
  await accept(10, 0.5);
  expect(listen.mock.calls).toEqual([[200], [128], [4_096]]);
  expect(listen.mock.results.map(({ value }) => value)).toEqual([0, 0, 0]);
});
