import { describe, expect, it } from 'vitest';
import { hashPassword } from '../../../../core/auth/index.ts';
import { createFleet, parseScenario } from '../../../../device-sim/index.ts';
import {
  cleanup,
  connect,
  credentials,
  OPERATOR,
  SITE_KEY,
  startBroker,
  testConfig,
} from '../../../broker/support/harness.ts';
import { newFolder } from '../../../broker/support/store.ts';
import { eventually } from '../../../support/eventually.ts';
import { lattice } from '../../../support/mesh.ts';

const READER = { username: 'rita', password: 'only looking' };

describe('lattice device call', () => {
  it('returns the response of a device, or the reason for failure', async () => {
    const folder = await newFolder();
    const { accounts } = (await testConfig(folder)) as { accounts: object[] };
    const reader = { username: READER.username, passwordHash: await hashPassword(READER.password), role: 'reader' };
    const { port } = await startBroker({ accounts: [...accounts, reader] }, {}, folder);
    const broker = `mqtt://127.0.0.1:${port}`;
    const simulated = { kind: 'simulated', prefix: 'sim', count: 1, intervalMs: 50 };
    const fleet = await createFleet(
      parseScenario({ seed: 1, brokers: [broker], siteKey: SITE_KEY, commands: true, fleets: [simulated] }),
    );
    fleet.start();
    cleanup(() => fleet.stop());
    const device = fleet.devices[0] as string;
    await eventually(() => expect(fleet.summary().acknowledged).toBeGreaterThan(0));
    const call = (who: typeof OPERATOR, ...args: string[]) =>
      lattice(
        'device',
        'call',
        ...args,
        '--site',
        'home',
        '--broker',
        broker,
        '--username',
        who.username,
        '--password',
        who.password,
      );

    const read = await call(OPERATOR, device, 'read', '--json', '--id', 'r1');
    expect(JSON.parse(read.stdout)).toMatchObject({ device, id: 'r1', result: { temperature: expect.any(Number) } });
    expect(await call(OPERATOR, device, 'ping')).toEqual({ code: 0, stdout: 'pong\n', stderr: '' });
    const wrong = await call(OPERATOR, device, 'ping', '{"loud":true}');
    expect(wrong).toMatchObject({ code: 2, stderr: expect.stringMatching(/^DEVICE_ARGUMENTS_INVALID: .*loud/) });
    const unknown = await call(OPERATOR, 'nobody', 'ping');
    expect(unknown).toMatchObject({ code: 3, stderr: expect.stringMatching(/^DEVICE_UNKNOWN/) });
    const forbidden = await call(READER, device, 'ping');
    expect(forbidden).toMatchObject({ code: 1, stderr: expect.stringMatching(/^TOPIC_FORBIDDEN/) });

    // The device is online but not subscribed.
    const deaf = await connect(port, credentials('device', 'deaf'));
    await deaf.mqtt.publishAsync('mesh/v1/home/deaf/availability', 'online', { qos: 1, retain: true });
    const late = await call(OPERATOR, 'deaf', 'ping', '--timeout-s', '1');
    expect(late).toMatchObject({ code: 3, stderr: expect.stringMatching(/^DEVICE_CALL_LATE: deaf, call [\w-]+:/) });
    await deaf.mqtt.publishAsync('mesh/v1/home/deaf/availability', 'offline', { qos: 1, retain: true });
    expect((await call(OPERATOR, 'deaf', 'ping')).stderr).toMatch(/^DEVICE_OFFLINE/);
  });
});
