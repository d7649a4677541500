import { expect, it } from 'vitest';
import { DiskHandover } from '../../../../gateway/pipeline/shards/index.ts';

it.each([
  { canRead: true, heirs: { a: ['b'], b: [] } },
  { canRead: false, heirs: { a: [], b: ['a'] } },
])('gives all shards to the gateway that failed last only if it can read them: $canRead', ({ canRead, heirs }) => {
  const listeners = new Map();
  const gateways = ['a', 'b'].map(
    (gateway, failedMs) =>
      new DiskHandover({
        gateway,
        transport: {
          send: (peer, _, bytes) => listeners.get(peer)(gateway, bytes),
          onFrame(_, listener) {
            listeners.set(gateway, listener);
            return () => {};
          },
        },
        peers: () => [gateway === 'a' ? 'b' : 'a'],
        hasDiskFault: () => true,
        wallMs: () => 1_000 + failedMs,
        canRead: () => gateway === 'a' || canRead,
      }),
  );
  for (let tick = 0; tick < 10; tick++) for (const each of gateways) each.tick();
  for (const each of gateways) expect(Object.fromEntries(each.tick())).toEqual(heirs);
});
