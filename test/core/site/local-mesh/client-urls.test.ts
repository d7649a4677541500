import { expect, it } from 'vitest';
import { apiUrls, webSocketUrls } from '../../../../core/site/local-mesh/index.ts';

const site = {
  deviceHosts: ['192.0.2.1'],
  brokers: [
    { id: 'broker-1', host: '127.0.0.1', port: 1883, wsPort: 9001 },
    { id: 'broker-2', host: '192.0.2.2', port: 1883, wsPort: 9001, isRemote: true },
  ],
  gateways: [{ http: 'http://127.0.0.1:8181' }, { http: 'http://192.0.2.2:8181' }],
};

it('gives the addresses that other machines use, the floating one first', () => {
  expect(webSocketUrls(site)).toEqual(['ws://192.0.2.1:9001', 'ws://192.0.2.2:9001']);
  expect(apiUrls(site)).toEqual(['http://192.0.2.1:8181', 'http://192.0.2.2:8181']);
  const floating = { ...site, floatingAddress: '192.0.2.9', tlsRequired: true };
  expect([webSocketUrls(floating)[0], apiUrls(floating)[0]]).toEqual(['wss://192.0.2.9:9001', 'http://192.0.2.9:8181']);
});

it('gives no WebSocket address for a broker whose port is unknown', () => {
  expect(webSocketUrls({ ...site, brokers: [{ ...site.brokers[0]!, wsPort: 0 }] })).toEqual([]);
});
