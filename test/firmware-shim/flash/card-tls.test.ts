import { expect, it } from 'vitest';
import { type CardTlsInput, cardTls } from '../../../firmware-shim/flash/card-tls.ts';

const MESH = { ca: 'site', brokers: [{ id: 'broker-1', host: 'hub', port: 1883, wsPort: 9001, pid: 1 }] };

function card(broker: string, changes: Partial<CardTlsInput> = {}) {
  let warning = '';
  const input = { brokers: [broker], isWanted: true, ca: undefined, mesh: MESH, ...changes };
  const { brokers, ca } = cardTls({ ...input, isDirect: (url) => url.includes('hub') }, (text) => {
    warning += text;
  });
  return [brokers[0], ca, warning];
}

it.each<[string, Partial<CardTlsInput>, string, string | undefined]>([
  ['mqtt://hub', {}, 'mqtts://hub:1883', 'site'],
  ['mqtt://[fd00::5]:11883', {}, 'mqtts://[fd00::5]:11883', 'site'],
  ['ws://hub:9001/mqtt', {}, 'wss://hub:9001/mqtt', 'site'],
  ['mqtts://hub', {}, 'mqtts://hub', 'site'],
  ['mqtt://hub', { ca: 'own' }, 'mqtts://hub:1883', 'own'],
  ['mqtts://other', { ca: 'own', mesh: undefined }, 'mqtts://other', 'own'],
  ['mqtt://hub', { isWanted: false }, 'mqtt://hub', undefined],
])('%s with %j is written as %s', (given, changes, url, ca) => {
  expect(card(given, changes)).toEqual([url, ca, '']);
});

it.each<[string, Partial<CardTlsInput>, string]>([
  ['mqtts://proxy', {}, 'public CA'],
  ['ws://proxy/mqtt', {}, 'not encrypted'],
  ['mqtt://other', { mesh: undefined }, 'not encrypted'],
  ['mqtt://hub', { mesh: { brokers: MESH.brokers } }, 'not encrypted'],
])('keeps %s with %j, and warns', (given, changes, warning) => {
  expect(card(given, changes)).toEqual([given, undefined, expect.stringContaining(warning)]);
});

it('refuses --no-tls where the card could not connect, or with TLS options', () => {
  expect(() => card('mqtts://hub', { isWanted: false, mesh: { ...MESH, tlsRequired: true } })).toThrow('tls.required');
  expect(() => card('mqtt://hub', { isWanted: false, ca: 'own' })).toThrow('--ca-file');
  expect(() => card('mqtts://hub', { isWanted: false })).toThrow('mqtts://');
});
