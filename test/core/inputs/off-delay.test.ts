import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { volatileStore } from '../../../core/inputs/declarations.ts';
import { offDelayTopic } from '../../../core/protocol/index.ts';
import { cases } from '../../support/tier.ts';
import { decoder, NOW_MS } from './support.ts';

const FIELD = 'binary_sensor.motion';

/** Each message goes to a new decoder, as after a restart. */
function sensor(config: Parameters<typeof decoder>[0] = {}) {
  const store = volatileStore();
  const send = (atS: number, payload: unknown, topic = 'rf/code', account = 'rf') =>
    decoder(config, store)(topic, payload, { account, receivedMs: NOW_MS + atS * 1_000 }).map(({ reading }) => reading);
  send(-9_000, { stat_t: 'rf/code', off_dly: '30' }, 'homeassistant/binary_sensor/pir/motion/config');
  return { store, send, expire: (atS: number) => send(atS, '', offDelayTopic('home', 'rf'), 'gateway') };
}

test('is on exactly until the delay after its last report', async () => {
  const steps = fc.array(fc.tuple(fc.integer({ min: 1, max: 40 }), fc.constantFrom('ON', 'OFF', 'other code', '')));
  await fc.assert(
    fc.property(steps, (list) => {
      const { send, expire } = sensor();
      let [nowS, offS, state]: [number, number, unknown] = [0, 0, false];
      for (const [waitS, payload] of list) {
        nowS += waitS;
        offS = { ON: nowS + 30, OFF: 0 }[payload as string] ?? offS;
        for (const reading of [...send(nowS, payload), ...expire(nowS)])
          if (reading?.timing !== 'history') state = reading?.metrics[FIELD];
        expect(state).toBe(nowS < offS);
      }
    }),
    { seed: 1, numRuns: cases(50) },
  );
});

test('goes off once, without a sign of life, and again only if that message is read again', () => {
  const { send, expire } = sensor();
  send(0, 'ON');
  const off = [{ metrics: { [FIELD]: false }, timing: 'unheard' }];
  expect([expire(29), expire(30), expire(32), expire(30)]).toMatchObject([[], off, [], off]);
});

test('dates an "off" that an outage delayed', () => {
  const { send, expire } = sensor();
  const offAt = (atS: number) => ({ metrics: { [FIELD]: false }, tsMs: NOW_MS + atS * 1_000 });
  send(0, 'ON');
  expect(send(100, 'ON')).toMatchObject([{ metrics: { [FIELD]: true } }, offAt(30)]);
  expect(expire(500)).toMatchObject([offAt(130), { timing: 'unheard' }]);
});

test('goes off after the clock is set back, and under the name that a rule gives it', () => {
  const { send, expire } = sensor({ rules: [{ topic: 'rf/code', format: 'refine', rename: { [FIELD]: 'motion' } }] });
  send(0, 'ON');
  expect(expire(-3_600)).toMatchObject([{ metrics: { motion: false } }]);
});

test('does not bring back a removed device', () => {
  const { send, expire, store } = sensor();
  send(0, 'ON');
  store.set('device/home/pir', 'names', undefined);
  expect(expire(30)).toEqual([]);
});
