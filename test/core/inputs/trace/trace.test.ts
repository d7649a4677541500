import { describe, expect, it } from 'vitest';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { createInputRouter, inputsSchema } from '../../../../core/inputs/index.ts';
import { DeviceMatcher, RejectionLog, Traces } from '../../../../core/inputs/trace/index.ts';
import { deviceId, type Inquiry, TRACE_LIMITS } from '../../../../core/protocol/index.ts';

describe('DeviceMatcher', () => {
  const matcher = new DeviceMatcher('home', createInputRouter(inputsSchema.parse({})));

  it.each([
    ['plug', 'mesh/v1/home/plug/state', 'operator', true],
    ['plug', 'mesh/v1/barn/plug/state', 'operator', false],
    ['plug', 'any/topic', 'plug', true],
    ['plug', 'tele/plug/SENSOR', 'lattice-admin', true],
    ['plug', 'tele/plug2/SENSOR', 'plug2', false],
    ['tele', 'tele/plug/SENSOR', 'plug', false],
    ['plug', 'homeassistant/lattice/home/plug/state', 'gateway-1', false],
    ['hub.lamp', 'zigbee2mqtt/lamp', 'hub', true],
    ['hub.lamp', 'zigbee2mqtt/lamp/availability', 'hub', true],
    ['hub.lamp', 'zigbee2mqtt/lamp', 'other', false],
    ['lamp', 'zigbee2mqtt/lamp', 'hub', true],
    [deviceId('hub.Küche/Licht'), 'zigbee2mqtt/Küche/Licht', 'hub', true],
    ['pump', 'plant/pump/flow', 'operator', true],
  ])('%s and %s from %s: %s', (device, topic, account, expected) => {
    expect(matcher.matches({ site: 'home', device }, topic, account)).toBe(expected);
  });
});

describe('RejectionLog', () => {
  const refusal = { atMs: 1, node: 'b1', stage: 'publish', code: 'TOPIC_FORBIDDEN', reason: 'No.' } as const;

  it('merges repeats', () => {
    const log = new RejectionLog();
    log.add('plug', refusal);
    log.add('plug', { ...refusal, atMs: 5, reason: 'Still no.' });
    expect(log.of('plug')).toMatchObject([{ firstMs: 1, atMs: 5, count: 2, reason: 'Still no.' }]);
  });

  it('limits subjects, their entries and each text', () => {
    const log = new RejectionLog();
    for (let n = 0; n < 1_001; n++) log.add(`name-${n}`, refusal);
    expect([log.of('name-0').length, log.of('name-1').length]).toEqual([0, 1]);
    for (let n = 0; n < 100; n++) log.add('plug', { ...refusal, topic: `${n}/${'x'.repeat(5_000)}` });
    expect(log.of('plug').map(({ topic }) => topic?.length)).toEqual(Array(16).fill(TRACE_LIMITS.textLengthMax));
    expect(log.of('plug').at(-1)?.topic).toMatch(/^99\//);
  });
});

describe('Traces', () => {
  const inquiry = (id: string, username = 'ada', end = false): Inquiry => ({
    site: 'home',
    device: 'plug',
    user: { username, role: 'reader' },
    trace: { id, end },
  });

  it('ends a trace that is not renewed', async () => {
    const clock = new VirtualClock();
    const traces = new Traces(clock, 10);
    const trace = traces.renew(inquiry('a'));
    await clock.advance(TRACE_LIMITS.leaseMs - 1);
    expect(traces.renew(inquiry('a'))).toBe(trace);
    await clock.advance(TRACE_LIMITS.leaseMs - 1);
    expect(traces.open).toEqual([trace]);
    await clock.advance(1);
    expect([traces.open, traces.has(inquiry('a'))]).toEqual([[], false]);
  });

  it("limits traces for each user and in all, and lets nobody end another's", () => {
    const traces = new Traces(new VirtualClock(), 10);
    const started = (username: string): number =>
      Array.from({ length: 20 }, (_, n) => traces.renew(inquiry(`t${n}`, username))).filter(Boolean).length;
    expect(['ada', 'bob', 'eve'].map(started)).toEqual([8, 8, 0]);
    traces.renew(inquiry('t0', 'eve', true));
    expect(traces.open).toHaveLength(16);
    traces.renew(inquiry('t0', 'ada', true));
    expect(started('eve')).toBe(1);
  });
});
