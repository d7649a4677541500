import { expect, it } from 'vitest';
import { consoleOrigin } from '../../../../core/local-mesh/index.ts';

it('links to an address that other machines reach, without the login token', () => {
  const site = { console: 'http://127.0.0.1:8080/?token=secret', deviceHosts: ['2001:db8::1'] };
  expect(consoleOrigin(site)).toBe('http://[2001:db8::1]:8080');
  expect(consoleOrigin({ ...site, floatingAddress: '192.0.2.5' })).toBe('http://192.0.2.5:8080');
  expect(consoleOrigin({ ...site, console: 'https://node-2:8080/' })).toBe('https://node-2:8080');
  expect(consoleOrigin({ ...site, console: '' })).toBeUndefined();
});
