import { describe, expect, it } from 'vitest';
import { type Endpoints, loadEndpoints, saveEndpoints } from '../../../../core/site/local-mesh/index.ts';
import { connect, credentials, OPERATOR, SITE, startBroker } from '../../../broker/support/harness.ts';
import { newFolder } from '../../../broker/support/store.ts';
import { eventually } from '../../../support/eventually.ts';
import { lattice } from '../../../support/mesh.ts';

/** The data folder of a mesh with one broker. */
async function setUp(): Promise<{ data: string; port: number }> {
  const { port } = await startBroker();
  const data = await newFolder();
  const endpoints: Endpoints = {
    ready: true,
    brokers: [{ id: 'b1', host: '127.0.0.1', port, wsPort: 1, pid: 1 }],
    gateways: [],
    store: { url: 'http://127.0.0.1:1', db: 'lattice', pid: 1 },
    console: '',
    ...OPERATOR,
    site: SITE,
    dataDir: data,
  };
  await saveEndpoints(data, endpoints);
  return { data, port };
}

describe('lattice drain', () => {
  it('reports the remaining clients, and with --wait exits when none is left', async () => {
    const { data, port } = await setUp();
    const client = await connect(port, credentials('device', 'd1'));
    const { code, stdout, stderr } = await lattice('drain', 'b1', '--wait', '--data', data);
    expect(stdout).toBe('b1 is draining: 1 client left.\nb1 is drained: no clients left. Its links stay up.\n');
    expect(code).toBe(0);
    await eventually(() => expect(client.mqtt.connected).toBe(false));
    expect(stderr).toContain('No other broker accepts devices');
    const status = await lattice('status', '--data', data);
    expect(status.stdout).toMatch(/Needs attention:.*Every reachable broker is drained/s);
    const undone = await lattice('drain', 'b1', '--undo', '--json', '--data', data);
    expect(JSON.parse(undone.stdout)).toEqual({ broker: 'b1', isDraining: false, clientsLeft: 0 });
    await connect(port, credentials('device', 'd1'));
  });

  it('does not wait for the offline sessions of the only broker', async () => {
    const { data, port } = await setUp();
    await (await connect(port, { ...credentials('device', 'd1'), clientId: 'd1', clean: false })).mqtt.endAsync();
    const { code, stdout } = await lattice('drain', 'b1', '--wait', '--data', data);
    expect([code, stdout]).toEqual([0, expect.stringMatching(/is drained.* 1 offline session will stay there/)]);
  });

  it('warns only about the last broker', async () => {
    const { data } = await setUp();
    const { port } = await startBroker({ id: 'b2' });
    const endpoints = loadEndpoints(data);
    endpoints.brokers.push({ id: 'b2', host: '127.0.0.1', port, wsPort: 1, pid: 1 });
    await saveEndpoints(data, endpoints);
    expect(await lattice('drain', 'b1', '--data', data)).toMatchObject({ code: 0, stderr: '' });
    expect((await lattice('drain', 'b2', '--data', data)).stderr).toContain('No other broker accepts devices');
  });

  it('lists the existing brokers for an unknown name, and exits with 2', async () => {
    const { data } = await setUp();
    const { code, stderr } = await lattice('drain', 'b9', '--data', data);
    expect(stderr).toContain('There is no broker "b9"; the mesh has b1.');
    expect(code).toBe(2);
  });
});
