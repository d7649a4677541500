import { expect, it } from 'vitest';
import { InFlight } from '../../../../gateway/pipeline/ingest/in-flight.ts';

it('tells readings apart by device, life and number', () => {
  const inFlight = new InFlight();
  const key = (device: string, boot: string, seq: number) => ({ site: 'home', device, boot, seq });
  const keys = [key('a', 'x', 1), key('a', 'x', 2), key('a', 'y', 1), key('b', 'x', 1)];
  const promises = keys.map(() => Promise.resolve());
  for (const [nth, each] of keys.entries()) inFlight.add(each, promises[nth] as Promise<void>);
  expect(keys.map((each) => promises.indexOf(inFlight.find(each) as Promise<void>))).toEqual([0, 1, 2, 3]);
  inFlight.delete(keys[0] as (typeof keys)[0]);
  inFlight.delete(key('c', 'x', 1));
  expect(keys.map((each) => inFlight.find(each) !== undefined)).toEqual([false, true, true, true]);
  for (const each of keys) inFlight.delete(each);
  expect(keys.map((each) => inFlight.find(each))).toEqual([undefined, undefined, undefined, undefined]);
});
