import { describe, expect, it } from 'vitest';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { decodeTimeAnswer, encodeTimeQuestion } from '../../../../core/device/clock-sync/mesh-time/index.ts';
import { MqttResponder } from '../../../../gateway/clock-sync/devices/index.ts';

const MESH_MS = 1_763_800_000_000;
const topic = 'mesh/v1/home/pi/time';
const question = { id: '9f2c51d07be3a844', t1Ms: 17.5 };
const asked = Buffer.from(encodeTimeQuestion(question));

function answers() {
  const clock = new VirtualClock();
  clock.advance(500);
  const made = new MqttResponder({
    name: 'gateway-1',
    gateways: ['gateway-1', 'gateway-2'],
    clock,
    meshAt: (monotonicMs) => ({ ms: MESH_MS + monotonicMs, uncertaintyMs: 0.25, kind: 'relative' }),
  });
  return { made, clock };
}

describe('MqttResponder', () => {
  it('replies on the topic `now` with receive and transmit timestamps', () => {
    const { made, clock } = answers();
    const answer = made.answer(topic, asked, clock.monotonicMs() - 3);
    expect(answer?.topic).toBe('mesh/v1/home/pi/now');
    expect(decodeTimeAnswer(Buffer.from(answer?.payload ?? ''))).toEqual({
      ...question,
      t2Ms: MESH_MS + 497,
      t3Ms: MESH_MS + 500,
      uncertaintyMs: 0.25,
      kind: 'relative',
      serverId: 'gateway-1',
    });
    expect(made.counts).toEqual({ answered: 1, malformed: 0, forged: 0, replayed: 0 });
  });

  it('counts invalid and replayed requests, and answers neither', () => {
    const { made } = answers();
    made.answer(topic, asked, 0);
    expect(made.answer(topic, asked, 0)).toBeUndefined();
    expect(made.answer(topic, Buffer.from('LCP'), 0)).toBeUndefined();
    // The same id from another device is not a replay.
    expect(made.answer('$shard/17/mesh/v1/home/pi2/time', asked, 0)).toBeDefined();
    expect(made.counts).toEqual({ answered: 2, malformed: 1, forged: 0, replayed: 1 });
  });

  it('ignores inter-gateway messages and non-request topics', () => {
    const { made } = answers();
    for (const other of [
      'mesh/v1/home/pi/state',
      'mesh/v1/home/pi/now',
      'elsewhere/time',
      '$shard/99/mesh/v1/home/pi/time',
    ]) {
      expect(made.answer(other, asked, 0), other).toBeUndefined();
    }
    expect(made.answer('mesh/v1/home/gateway-2/time', Buffer.from('LCP'), 0)).toBeUndefined();
    expect(made.counts.malformed).toBe(0);
  });
});
