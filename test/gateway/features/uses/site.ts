import { expect } from 'vitest';
import { callGateways } from '../../../../core/clients/gateway-client/index.ts';
import { DEVICES } from '../../../../core/operations/devices.ts';
import { connect } from '../../../server/served-node.ts';
import { eventually } from '../../../support/eventually.ts';
import type { TestMesh } from '../../../support/mesh.ts';

type Device = { location?: string; area?: string; metrics?: object };

/** Makes each device report once. `area` is the location that it reports itself. */
export async function addDevices(node: TestMesh, devices: Record<string, Device>): Promise<void> {
  const client = await connect(node, node.endpoints);
  for (const [device, { area, metrics = { temperature: 9 } }] of Object.entries(devices)) {
    if (area)
      await client.publishAsync(`mesh/v1/home/${device}/meta`, JSON.stringify({ name: device, area }), {
        qos: 1,
        retain: true,
      });
    await client.publishAsync(`mesh/v1/home/${device}/state`, JSON.stringify(metrics), { qos: 1 });
  }
  await client.endAsync();
  for (const [device, { location }] of Object.entries(devices)) {
    const params = { site: 'home', device };
    await eventually(async () =>
      expect(await callGateways(node.endpoints, DEVICES.get, { params })).toHaveProperty('lastSeenMs'),
    );
    if (location) await callGateways(node.endpoints, DEVICES.label, { params, body: { location } });
  }
}
