import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { describe, expect, it } from 'vitest';
import { checkPorts, planMesh } from '../../../../core/site/local-mesh/index.ts';
import { faultText } from '../../../../core/site/local-mesh/ports.ts';
import { freePortBase } from '../../../support/free-port.ts';

describe('checkPorts', () => {
  it('names the port that another program uses, and its purpose', async () => {
    const layout = planMesh({ brokers: 1, gateways: 1, devices: 0, demo: true, portBase: await freePortBase() });
    await checkPorts(layout);
    const server = createServer().listen(0, '127.0.0.1');
    await once(server, 'listening');
    const { port } = server.address() as AddressInfo;
    layout.stores[0].port = port;
    await expect(checkPorts(layout)).rejects.toMatchObject({
      code: 'PORT_TAKEN',
      message: `Port ${port} (the time-series store) on 127.0.0.1 in use by another program.`,
    });
    server.close();
  });

  it('does not report other failures as a port in use', async () => {
    const layout = planMesh({ brokers: 1, gateways: 1, devices: 0, demo: true, portBase: 21_000 });
    // TEST-NET-1 (RFC 5737) is never a local address.
    const fault = await checkPorts({ ...layout, host: '192.0.2.1' }).catch((error) => error);
    expect(fault).toMatchObject({ code: 'PORT_UNUSABLE', message: expect.stringContaining('EADDRNOTAVAIL') });
    expect(fault.message).not.toContain('in use');
    expect(faultText(Object.assign(new Error('listen EACCES'), { code: 'EACCES' }))).toContain('permission denied');
  });
});
