import { expect, it } from 'vitest';
import { type ConnectView, overTls } from '../../../dashboards/console/model/connect.ts';

it('offers a login that can change the site only TLS addresses, unless the site is on loopback', () => {
  const view = {
    brokers: ['mqtt://192.0.2.1:1883', 'mqtts://192.0.2.1:8883'],
    webSocket: 'ws://192.0.2.1:9001',
    api: 'http://192.0.2.1:8181',
    grafana: { fields: { URL: 'http://192.0.2.1:8086' } },
    ca: 'PEM',
    isLoopback: false,
  } as unknown as ConnectView;
  expect(overTls(view)).toMatchObject({
    brokers: ['mqtts://192.0.2.1:8883'],
    webSocket: 'wss://192.0.2.1:9001',
    api: 'https://192.0.2.1:8181',
    grafana: { ca: 'PEM', fields: { URL: 'https://192.0.2.1:8086' } },
  });
  expect(overTls({ ...view, isLoopback: true }).brokers).toEqual(view.brokers);
});
