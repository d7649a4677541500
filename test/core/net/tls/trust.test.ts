import { expect, it } from 'vitest';
import { tlsSchema } from '../../../../core/net/tls/index.ts';
import { brokerUrlFor } from '../../../../core/net/tls-urls.ts';

it.each([
  [undefined, 'mqtt://192.0.2.1:1883', 'mqtt://192.0.2.1:1883'],
  [{ siteDir: 'node' }, 'mqtt://192.0.2.1:1883', 'mqtt://192.0.2.1:1883'],
  [{ toBrokers: 'remote' }, 'mqtt://192.0.2.1:1883', 'mqtts://192.0.2.1:1883'],
  [{ toBrokers: 'remote' }, 'ws://[fd00::1]:9001', 'wss://[fd00::1]:9001'],
  [{ toBrokers: 'remote' }, 'mqtt://127.0.0.1:1883', 'mqtt://127.0.0.1:1883'],
  [{ siteDir: 'node', required: true }, 'mqtt://127.0.0.1:1883', 'mqtts://127.0.0.1:1883'],
  [{ toBrokers: 'never' }, 'mqtts://hub:8883', 'mqtts://hub:8883'],
])('with %j, reaches %s as %s', (config, url, expected) => {
  expect(brokerUrlFor(tlsSchema.parse(config), url)).toBe(expected);
});

it.each([
  [{ certFile: 'a.crt' }, 'set together'],
  [{ required: true }, 'required needs certFile'],
])('refuses %j', (config, message) => {
  expect(tlsSchema.safeParse(config).error?.message).toContain(message);
});
