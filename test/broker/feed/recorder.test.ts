import { expect, it } from 'vitest';
import { FeedRecorder, type FeedRecorderOptions } from '../../../broker/feed/recorder.ts';
import { VirtualClock } from '../../../core/base/time/index.ts';
import { createInputRouter, inputsSchema } from '../../../core/inputs/index.ts';

it("takes only zigbee2mqtt's topic, or its alias, for a list of devices", () => {
  const routeOf = createInputRouter(inputsSchema.parse({ aliases: { barn: 'zigbee2mqtt' } }));
  const recorder = new FeedRecorder({
    routeOf,
    store: {},
    clock: new VirtualClock(),
  } as unknown as FeedRecorderOptions);
  const bases = [
    'zigbee2mqtt',
    'barn',
    'zigbee2mqtt/lamp',
    'shellies/plug',
    'homie/node',
    'rtl_433/pi',
    'mesh/v1/home',
  ];
  expect(bases.filter((base) => recorder.isDeviceList(`${base}/bridge/devices`))).toEqual(['zigbee2mqtt', 'barn']);
});

it('journals QoS 0 messages sooner with low wear, on the shards that are awaited and while they are', () => {
  const clock = new VirtualClock();
  const writesMs: number[] = [];
  const store = { appendDeferred() {}, commitPackets: () => writesMs.push(clock.monotonicMs()) };
  const options = { store, clock, delayMs: 1_000, promptSync: { request: () => false }, isClockSynced: () => true };
  const recorder = new FeedRecorder(options as unknown as FeedRecorderOptions);
  const packet = Buffer.from([0x30, 4, 0, 1, 0x61, 0x31]);
  recorder.markAwaited([7], 5_000);
  for (const shards of [[3], [3, 7], [7]]) {
    for (const shard of shards) recorder.recordPacket(packet, 0, packet.length, shard, recorder.contextOf('d1'));
    clock.advance(6_000);
  }
  expect(writesMs).toEqual([1_000, 6_100, 13_000]);
});
