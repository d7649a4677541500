import { expect, it } from 'vitest';
import { httpSettings } from '../../../gateway/admin/index.ts';

const broker = (host: string) => ({ id: host, host, port: 1883, isRemote: true });
const site = { site: 'home', brokers: [broker('10.0.0.1'), broker('fd00::2')] } as Parameters<typeof httpSettings>[0];
const login = { device: 'd'.repeat(64), password: 'mqtt-password' };

it('gives the floating address first, a path that fits a station, and no MQTT password', () => {
  const result = httpSettings({ ...site, floatingAddress: '10.0.0.50' }, { ...login, kind: 'ecowitt' });
  expect(result.urls).toEqual(
    ['10.0.0.50', '10.0.0.1', '[fd00::2]'].map((host) => `http://${host}:1883${result.path}`),
  );
  expect(result.settings).toContain('Server: 10.0.0.50');
  expect(result.path.length).toBeLessThan(64);
  expect(JSON.stringify(result)).not.toContain(login.password);
});

it('uses HTTPS on a site without plaintext, and warns that a station cannot', () => {
  const secure = { ...site, tlsRequired: true };
  expect(httpSettings(secure, { ...login, kind: 'http' }).settings).toMatch(/^curl --cacert ca.crt .* 'https:/);
  expect(httpSettings(secure, { ...login, kind: 'wunderground' }).notes.join()).toContain('proxy');
});
