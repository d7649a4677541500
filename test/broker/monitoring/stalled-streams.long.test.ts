import { connectAsync } from 'mqtt';
import { expect, onTestFinished, test, vi } from 'vitest';
import { BrokerFederationPort } from '../../../broker/wiring/federation-port.ts';
import { eventually } from '../../support/eventually.ts';
import { startSite } from '../../support/in-process/index.ts';
import { lattice } from '../../support/mesh.ts';

test('status fails while a reachable node accepts no messages, whatever the cause', async () => {
  const { node, nodes, clock } = await startSite({ nodes: 2 });
  const stalls = async () => {
    const { stdout, code } = await lattice('status', '--data', node.dataDir);
    return { code, lines: stdout.split('\n').filter((line) => line.includes('LINK_STALLED')) };
  };
  await clock.advance(70_000, { stepMs: 1_000 });
  expect(await stalls()).toEqual({ code: 0, lines: [] });

  const accept = BrokerFederationPort.prototype.accept;
  const fault = vi.spyOn(BrokerFederationPort.prototype, 'accept').mockImplementation(function (...call) {
    return this.brokerId === 'broker-2' ? Promise.reject(new Error('stalled')) : accept.apply(this, call);
  });
  onTestFinished(() => fault.mockRestore());
  const { username, password } = node.endpoints;
  const client = await connectAsync({ ...node.broker(0), username, password, reconnectPeriod: 0 });
  await client.publishAsync('vent/set', 'CLOSE', { qos: 1, retain: true });
  const other = await connectAsync({ ...nodes[1]!.broker(0), username, password, reconnectPeriod: 0, keepalive: 0 });
  onTestFinished(() => other.endAsync(true));
  const seen: string[] = [];
  other.on('message', (_, payload) => seen.push(String(payload)));
  await other.subscribeAsync('pump/set', { qos: 1 });
  await clock.advance(2_000, { stepMs: 500 });
  await client.publishAsync('pump/set', 'ON', { qos: 1 });
  await client.endAsync();
  await clock.advance(1_000);
  await other.publishAsync('pump/set', 'OFF', { qos: 1 });
  await clock.advance(75_000, { stepMs: 1_000 });
  expect(await stalls()).toEqual({ code: 1, lines: [expect.stringMatching(/broker-1.*not reached broker-2/)] });

  fault.mockRestore();
  await clock.advance(45_000, { stepMs: 1_000 });
  await eventually(async () => expect((await stalls()).lines).toEqual([]));
  // The stalled stream never lost its link, and its old value still is not the last.
  await eventually(() => expect(seen).toEqual(['OFF', 'ON', 'OFF']));
});
