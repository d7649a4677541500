import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { describe, expect, it } from 'vitest';
import { eventually } from '../../support/eventually.ts';
import { cleanup, connect, OPERATOR, startBroker, type TestBroker } from '../support/harness.ts';
import { newFolder } from '../support/store.ts';

const TOPIC = 'mesh/v1/home/d1/state';

async function bridged(other: { port: number }, parts: Record<string, unknown>, dataDir?: string): Promise<TestBroker> {
  const url = `mqtt://127.0.0.1:${other.port}`;
  const route = { direction: 'both', filter: 'mesh/v1/home/+/state' };
  const bridge = { id: 'x', url, ...OPERATOR, protocolVersion: 4, bridgeBit: false, routes: [route], ...parts };
  return startBroker({ id: 'b2', siteKey: 'the key of another mesh', bridges: [bridge] }, {}, dataDir);
}

describe('a bridge to a broker with restrictions', () => {
  it('reports that the remote lacks MQTT 5, and what to do', async () => {
    // An MQTT 3.1.1 broker responds with return code 1.
    const old = createServer((socket) =>
      socket.on('error', () => {}).once('data', () => socket.end(Buffer.of(0x20, 2, 0, 1))),
    );
    cleanup(() => old.close());
    await once(old.listen(0, '127.0.0.1'), 'listening');
    const ours = await bridged(old.address() as AddressInfo, { protocolVersion: 5 });
    await eventually(() => expect(ours.broker.bridges()[0]).toMatchObject({ state: 'refused' }));
    expect(ours.broker.bridges()[0]?.reason).toContain('does not support MQTT 5; set protocolVersion: 4');
    expect(ours.codes()).toContain('BRIDGE_REFUSED');
  });

  it('reports refused subscriptions, and works with the others', async () => {
    const other = await startBroker({ acl: [{ deny: 'secret/#' }] });
    const routes = [
      { direction: 'in', filter: 'secret/#' },
      { direction: 'both', filter: 'mesh/v1/home/+/state' },
    ];
    const ours = await bridged(other, { routes });
    await eventually(() => expect(ours.broker.bridges()[0]).toMatchObject({ state: 'up' }));
    await eventually(() => expect(ours.broker.bridges()[0]?.reason).toMatch(/subscription to secret\/#\.$/));
    const here = await connect(ours.port);
    await here.mqtt.subscribeAsync(TOPIC, { qos: 1 });
    const there = await connect(other.port);
    await there.mqtt.publishAsync(TOPIC, 'over', { qos: 1 });
    await eventually(() => expect(here.payloads(TOPIC)).toEqual(['over']));
  });

  it("cannot be taken over by a client that uses its session's name", async () => {
    const other = await startBroker();
    const ours = await bridged(other, {});
    await eventually(() => expect(ours.broker.bridges()[0]).toMatchObject({ state: 'up' }));
    const there = await connect(other.port);
    await there.mqtt.subscribeAsync(TOPIC, { qos: 1 });
    for (const clean of [false, true]) {
      const namesake = await connect(ours.port, { clientId: '$bridge/x', clean });
      expect(namesake.sessionPresent).toBe(false);
      await namesake.mqtt.publishAsync(TOPIC, `clean: ${clean}`, { qos: 1 });
      await eventually(() => expect(there.payloads(TOPIC)).toContain(`clean: ${clean}`));
      expect(namesake.received).toEqual([]);
    }
  });

  it('ends with its session when it is no longer configured', async () => {
    const folder = await newFolder();
    const other = await startBroker();
    const ours = await bridged(other, {}, folder);
    await other.stop();
    const here = await connect(ours.port);
    await here.mqtt.publishAsync(TOPIC, 'waits', { qos: 1 });
    await eventually(() => expect(ours.broker.bridges()[0]?.queued).toBe(1));
    await ours.stop();
    const without = await startBroker({ id: 'b2' }, {}, folder);
    const after = await connect(without.port);
    await after.mqtt.subscribeAsync('mesh/v1/home/b2/health', { qos: 1 });
    await eventually(() => expect(after.received).not.toHaveLength(0));
    expect(JSON.parse(after.received.at(-1)?.payload ?? '')).toMatchObject({ sessions: 0, queued: 0 });
  });
});
