import { describe, expect, it } from 'vitest';
import { z } from 'zod';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import {
  builtInMethods,
  type CallRecords,
  CallServer,
  DeviceCaller,
  MemoryCallRecords,
  type Method,
  method,
} from '../../../../core/device/calls/index.ts';
import type { DeviceReply } from '../../../../core/protocol/index.ts';
import { nestedArrays } from '../../../support/nested.ts';

const turn = () => new Promise((resolve) => setImmediate(resolve));

function callServerWith(methods: Record<string, Method>, records: CallRecords = new MemoryCallRecords()) {
  const replies: DeviceReply[] = [];
  const clock = new VirtualClock();
  const callServer = new CallServer({
    methods,
    records,
    clock,
    nowMs: () => 1_000,
    answer: async (reply) => void replies.push(reply),
  });
  const ask = (command: object): Promise<void> => callServer.take(Buffer.from(JSON.stringify(command)));
  return { callServer, replies, ask, clock };
}

describe('the RPC server of a device', () => {
  it('runs a repeated request once, and replays the response', async () => {
    let times = 0;
    const gate = Promise.withResolvers<void>();
    const open = method(z.strictObject({}), async () => gate.promise.then(() => ++times), { hasEffect: true });
    const { ask, replies } = callServerWith({ open });
    const both = [ask({ id: 'a', method: 'open' }), ask({ id: 'a', method: 'open' })];
    gate.resolve();
    await Promise.all(both);
    await ask({ id: 'a', method: 'open' });
    expect(replies).toEqual([
      { id: 'a', result: 1 },
      { id: 'a', result: 1 },
    ]);
    await ask({ id: 'b', method: 'open' });
    expect(times).toBe(2);
  });

  it('does not rerun an interrupted call, nor run an expired one', async () => {
    let times = 0;
    const open = method(z.strictObject({}), () => ++times, { hasEffect: true });
    const records: CallRecords = {
      find: async (id) => (id === 'a' ? 'begun' : undefined),
      noteBegun: async () => {},
      noteAnswer: async () => {},
    };
    const { ask, replies } = callServerWith({ open }, records);
    await ask({ id: 'a', method: 'open' });
    await ask({ id: 'b', method: 'open', notAfter: 900 });
    expect(replies).toMatchObject([{ code: 'DEVICE_CALL_INTERRUPTED' }, { code: 'DEVICE_CALL_LATE' }]);
    expect(times).toBe(0);
    await ask({ id: 'c', method: 'open', notAfter: 1_000 });
    expect(replies.at(-1)).toEqual({ id: 'c', result: 1 });
  });

  it('reports unknown methods, invalid arguments and failures', async () => {
    const set: [string, boolean, object][] = [];
    const { ask, replies } = callServerWith(
      builtInMethods({
        identify: () => ({ name: 'pump' }),
        read: () => {
          throw new Error('the bus is wedged');
        },
        setGpio: async (...given) => void set.push(given),
      }),
    );
    await ask({ id: '1', method: 'toString' });
    await ask({ id: '2', method: 'gpio', params: { output: 'fan', value: 2 } });
    await ask({ id: '3', method: 'read' });
    await ask({ id: '4', method: 'gpio', params: { output: 'fan', value: 1, pulseMs: 500 } });
    await ask({ id: '5', method: 'identify' });
    expect(replies).toEqual([
      {
        id: '1',
        code: 'DEVICE_METHOD_UNKNOWN',
        reason: 'Unknown method "toString"; available: ping, identify, read, gpio.',
      },
      { id: '2', code: 'DEVICE_ARGUMENTS_INVALID', reason: expect.stringMatching(/^value: /) },
      { id: '3', code: 'DEVICE_CALL_FAILED', reason: 'the bus is wedged' },
      { id: '4', result: { output: 'fan', value: false } },
      { id: '5', result: { name: 'pump', methods: ['ping', 'identify', 'read', 'gpio'] } },
    ]);
    expect(set).toEqual([['fan', true, { pulseMs: 500 }]]);
    await ask({ method: 'ping' });
    expect(replies).toHaveLength(5);
  });

  it('accepts no more calls than it can track', async () => {
    const wait = method(z.strictObject({}), () => new Promise(() => {}));
    const { ask, replies } = callServerWith({ wait });
    for (let id = 0; id < 16; id++) void ask({ id: `${id}`, method: 'wait' });
    await ask({ id: 'more', method: 'wait' });
    expect(replies).toMatchObject([{ id: 'more', code: 'DEVICE_BUSY' }]);
  });

  it('stops the device only once its response is sent, or goes unacknowledged', async () => {
    const events: string[] = [];
    const clock = new VirtualClock();
    const callServer = new CallServer({
      methods: builtInMethods({ identify: () => ({}), reboot: async () => void events.push('reboot') }),
      records: new MemoryCallRecords(),
      clock,
      nowMs: () => undefined,
      answer: () => {
        events.push('answer');
        return new Promise(() => {});
      },
    });
    void callServer.take(Buffer.from('{"id":"r","method":"reboot","notAfter":1}'));
    await turn();
    expect(events).toEqual(['answer']);
    clock.advance(2_000);
    await callServer.stop();
    expect(events).toEqual(['answer', 'reboot']);
  });
});

describe('a caller', () => {
  const setUp = () => {
    const clock = new VirtualClock();
    const asked: { id: string }[] = [];
    const caller = new DeviceCaller({ clock, publish: async (payload) => void asked.push(JSON.parse(payload)) });
    return { clock, asked, caller };
  };
  const request = { id: 'x', method: 'ping', params: {} };

  it('retries until it gets a response, and does not call an offline or unknown device', async () => {
    const { clock, asked, caller } = setUp();
    caller.heard('availability', 'online');
    const answer = caller.call(request, 5_000);
    await turn();
    clock.advance(1_000);
    await turn();
    expect(asked).toMatchObject([request, request]);
    caller.heard('reply', '{"id":"other","result":1}');
    caller.heard('reply', '{"id":"x","result":"pong"}');
    expect(await answer).toBe('pong');

    const away = setUp();
    away.caller.heard('availability', 'offline');
    await expect(away.caller.call(request, 5_000)).rejects.toMatchObject({ code: 'DEVICE_OFFLINE' });
    const nobody = setUp();
    const refused = expect(nobody.caller.call(request, 5_000)).rejects.toMatchObject({ code: 'DEVICE_UNKNOWN' });
    nobody.clock.advance(2_000);
    await refused;
    expect([away.asked, nobody.asked]).toEqual([[], []]);
  });

  it("aborts at the deadline, and propagates the device's error code", async () => {
    const { clock, caller } = setUp();
    caller.heard('availability', 'online');
    const late = expect(caller.call(request, 5_000)).rejects.toMatchObject({ code: 'DEVICE_CALL_LATE' });
    await turn();
    clock.advance(5_000);
    await late;
    const refused = setUp();
    refused.caller.heard('availability', 'online');
    const call = refused.caller.call(request, 5_000);
    refused.caller.heard('reply', '{"id":"x","code":"E17","reason":"no water"}');
    await expect(call).rejects.toMatchObject({ code: 'DEVICE_CALL_FAILED', message: 'E17: no water' });
  });
});

describe('deeply nested values', () => {
  it('are refused as arguments', async () => {
    const { callServer, replies } = callServerWith({ echo: method(z.json(), (params) => params) });
    await callServer.take(Buffer.from(`{"id":"a","method":"echo","params":{"a":${nestedArrays(20_000)}}}`));
    expect(replies).toMatchObject([{ id: 'a', code: 'DEVICE_ARGUMENTS_INVALID' }]);
  });

  it('are refused as a result', async () => {
    const caller: DeviceCaller = new DeviceCaller({
      clock: new VirtualClock(),
      publish: async () => caller.heard('reply', `{"id":"a","result":${nestedArrays(20_000)}}`),
    });
    caller.heard('availability', 'online');
    await expect(caller.call({ id: 'a', method: 'm', params: {} }, 1_000)).rejects.toMatchObject({
      code: 'NESTING_TOO_DEEP',
    });
  });
});
