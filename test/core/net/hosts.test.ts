import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { hostOf, parseHost, withHost } from '../../../core/net/index.ts';
import { cases } from '../../support/tier.ts';

it.each([
  ['Hub.LAN.', 'hub.lan'],
  ['[FD00:0::1]', 'fd00::1'],
  ['0:0::0', '::'],
])('reads %s as %s', (text, host) => {
  expect(parseHost(text)).toBe(host);
});

it.each([
  '',
  '0',
  '1883',
  '0x0',
  '192.168.1',
  '192.168.1.256',
  '010.0.0.1',
  '10.0.0.1:1883',
  '10.0.0.0/8',
  'mqtt://hub',
  'fe80::1%eth0',
  '--json',
  'a,b',
])('rejects "%s"', (text) => {
  expect(parseHost(text)).toBeUndefined();
});

it('accepts only hosts that a URL carries unchanged', async () => {
  const texts = fc.oneof(fc.ipV4Extended(), fc.ipV6(), fc.domain(), fc.string());
  const survives = fc.property(texts, (text) => {
    const host = parseHost(text);
    fc.pre(host !== undefined);
    expect(hostOf(withHost('http://[::1]:8080/?token=a', host))).toBe(host);
  });
  await fc.assert(survives, { seed: 1, numRuns: cases(500) });
});
