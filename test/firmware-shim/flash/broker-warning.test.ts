import { expect, it } from 'vitest';
import { brokerWarning } from '../../../firmware-shim/flash/broker-warning.ts';
import { fakeMachine } from '../../support/fake-machine.ts';

function warningOf(url: string, listen: string | undefined): Promise<string | undefined> {
  const brokers = [{ id: 'broker-1', host: '127.0.0.1', listen, port: 1883, tlsPort: 8883, wsPort: 9001, pid: 1 }];
  return brokerWarning(url, { brokers, advertise: 'hub.example', ca: 'PEM' }, fakeMachine);
}

it.each([
  ['mqtt://10.0.0.1', '0.0.0.0'],
  ['mqtts://10.0.0.1', '0.0.0.0'],
  ['mqtts://10.0.0.1:1883', '0.0.0.0'],
  ['wss://10.0.0.1:9001', '0.0.0.0'],
  ['ws://hub.lan:9001', '192.168.1.10'],
  ['mqtt://[fd00::10]:1883', '::'],
  ['mqtt://hub.example:1883', '0.0.0.0'],
])('accepts %s for a mesh on %s', async (url, listen) => {
  expect(await warningOf(url, listen)).toBeUndefined();
});

it.each([
  ['mqtt://192.168.1.10', undefined, 'loopback only'],
  ['mqtt://localhost', '0.0.0.0', 'the device itself'],
  ['mqtt://10.0.0.1', '192.168.1.10', 'it listens on 192.168.1.10.'],
  ['mqtt://nas.lan', '0.0.0.0', 'does not listen'],
  ['mqtt://[fd00::10]', '0.0.0.0', 'does not listen'],
  ['mqtt://10.0.0.1:1884', '0.0.0.0', 'its ports are 1883'],
  ['mqtts://10.0.0.1:8884', '0.0.0.0', 'its ports are 1883'],
  ['mqtt://typo', '0.0.0.0', 'cannot check'],
])('warns of %s for a mesh on %s', async (url, listen, text) => {
  expect(await warningOf(url, listen)).toContain(text);
});
