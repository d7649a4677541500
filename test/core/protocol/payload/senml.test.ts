import { expect, it } from 'vitest';
import { encodeSenml } from '../../../../core/protocol/index.ts';
import { parseSenml } from '../../../support/senml.ts';

const NOW_MS = 1_800_000_000_000;
const parse = (json: unknown) => parseSenml(Buffer.from(JSON.stringify(json)), NOW_MS);

it('round-trips readings', () => {
  const readings = [
    { ts: 1_763_800_000_123, seq: 17, boot: 'k3f9', tq: 'sync', temperature: 21.5, door: true, mode: 'eco' },
    { ts: 1_763_800_000_123, seq: 18, boot: 'k3f9', tq: 'sync', temperature: 21.6 },
    { ts: 1_763_800_005_001, seq: 19, boot: 'k3f9', tq: 'est', temperature: null, humidity: null, drops: 3 },
    { ts: 1_763_799_999_999, seq: 1, boot: 'new', tq: 'est', humidity: 40 },
  ];
  const text = encodeSenml({ site: 'home', device: 'pi' }, readings);
  expect(JSON.parse(text)[0]).toEqual({
    bn: 'home/pi/',
    bt: 1_763_800_000.123,
    boot: 'k3f9',
    tq: 'sync',
    seq: 17,
    n: 'temperature',
    u: 'Cel',
    v: 21.5,
  });
  expect(parse(JSON.parse(text))).toEqual(readings);
});

it("accepts other encoders' output, as the RFC specifies", () => {
  const examples = [
    { bn: 'urn:dev:ow:10e2073a01080063:', bt: 1.276020076001e9, bu: 'A', bver: 5, n: 'voltage', u: 'V', v: 120.1 },
    { n: 'current', t: -5, v: 1.2 },
    { n: 'current', t: -4, v: 1.3 },
  ];
  expect(parse(examples)).toEqual([
    { ts: 1_276_020_076_001, voltage: 120.1 },
    { ts: 1_276_020_071_001, current: 1.2 },
    { ts: 1_276_020_072_001, current: 1.3 },
  ]);
  // A missing time means now, and a small one is relative to now.
  expect(
    parse([
      { n: 'temperature', v: 20 },
      { n: 'temperature', t: -60, v: 19 },
    ]),
  ).toEqual([
    { ts: NOW_MS, temperature: 20 },
    { ts: NOW_MS - 60_000, temperature: 19 },
  ]);
  expect(() => parse({ temperature: 20 })).toThrow(expect.objectContaining({ code: 'READING_SCHEMA' }));
});
