import { expect, it } from 'vitest';
import { VirtualClock } from '../../../../core/time/index.ts';
import { LastValues } from '../../../../gateway/devices/live-state/last-values.ts';

it('gathers the newest values, and lets none stand whose sensor is unavailable', () => {
  const clock = new VirtualClock();
  const written: Record<string, unknown> = {};
  const values = new LastValues({
    ...{ clock, intervalMs: 1_000 },
    write: ({ key, leaf }, value) => {
      written[`${key} ${leaf}`] = value;
    },
    onRefused: (error) => expect.unreachable(String(error)),
  });
  values.start();
  values.note('home/d1', { temperature: 20, humidity: 40 }, 1);
  values.note('home/d1', { temperature: null }, 2);
  clock.advance(1_000);
  expect(written).toEqual({ 'home/d1 =m.temperature': null, 'home/d1 =m.humidity': 40, 'home/d1 =seen': 2 });
  values.stop();
});
