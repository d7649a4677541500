import { expect, it } from 'vitest';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { DecodedPublisher } from '../../../../gateway/devices/registry/index.ts';
import { FLAGS } from '../../../../gateway/series/index.ts';
import { liveRegistry } from './live-registry.ts';

it('merges the decoded readings since the last message, and serves a large fleet in turn', () => {
  const clock = new VirtualClock();
  const published: unknown[] = [];
  const decoded = new DecodedPublisher({
    clock,
    deviceOf: () => ({ availability: 'online', meta: undefined, metrics: {} }),
    ownName: (_, device) => `own-${device}`,
    publish: (topic, payload) => {
      expect(topic).toMatch(/^mesh\/v1\/home\/own-\w+\/decoded$/);
      published.push(JSON.parse(payload));
    },
  });
  const { note } = liveRegistry({ onNewest: (device, _, batch, index) => decoded.noteReading(device, batch, index) });
  const flush = (): unknown[] => {
    clock.advance(500);
    return published.splice(0);
  };
  const flags = FLAGS.decoded;
  note({ canonical: 1 });
  note({ backfilled: 1 }, { flags: flags | FLAGS.history });
  expect(flush()).toEqual([]);
  note({ power: 1, relay: true }, { flags, atMs: 2, texts: { relay: 'ON' } });
  note({ power: 2 }, { flags, atMs: 3, unavailable: ['voltage'] });
  expect(flush()).toEqual([
    { readings: 2, ts: 3, values: { power: 2, relay: 'ON', voltage: null }, availability: 'online' },
  ]);
  for (let nth = 0; nth < 250; nth++) note({ power: 1 }, { flags, device: `plug${nth}` });
  expect([flush().length, flush().length, flush().length]).toEqual([200, 50, 0]);
});
