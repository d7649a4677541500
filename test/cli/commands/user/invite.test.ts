import { expect, it } from 'vitest';
import { linkBase } from '../../../../core/net/index.ts';
import { consoleOrigin } from '../../../../core/site/local-mesh/index.ts';

it('links to an address that other machines reach, without the login token', () => {
  const site = { console: 'http://127.0.0.1:8080/?token=secret', deviceHosts: ['2001:db8::1'] };
  expect(consoleOrigin(site)).toBe('https://[2001:db8::1]:8080');
  expect(consoleOrigin({ ...site, floatingAddress: '192.0.2.5' })).toBe('https://192.0.2.5:8080');
  expect(consoleOrigin({ ...site, console: 'https://node-2:8080/' })).toBe('https://node-2:8080');
  expect(consoleOrigin({ ...site, deviceHosts: ['127.0.0.1'] })).toBe('http://127.0.0.1:8080');
  expect(consoleOrigin({ ...site, console: '' })).toBeUndefined();
});

it.each([
  [undefined, 'https://192.0.2.5:8080'],
  ['http://100.64.0.1:8080', 'https://100.64.0.1:8080'],
  ['http://localhost:8080', 'http://localhost:8080'],
  ['http://proxy.example/lattice', 'http://proxy.example/lattice'],
  ['https://farm.example', 'https://farm.example'],
])('with the public URL %s, invitations and notifications link to %s', (publicUrl, expected) => {
  expect(linkBase(publicUrl, 'https://192.0.2.5:8080')).toBe(expected);
});
