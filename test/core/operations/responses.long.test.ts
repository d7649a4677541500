import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { z } from 'zod';
import { gatewayRequest, type Operation, urlOf } from '../../../core/clients/gateway-client/index.ts';
import { IMPORT } from '../../../core/operations/adding.ts';
import { DEVICES } from '../../../core/operations/devices.ts';
import { GATEWAY } from '../../../core/operations/gateway.ts';
import { GATEWAY_OPERATIONS } from '../../docs/reference/gateway-routes.ts';
import { connect } from '../../server/served-node.ts';
import { eventually } from '../../support/eventually.ts';
import { TestSite } from '../../support/in-process/index.ts';

const params = { site: 'home', device: 'tank' };
const query = { device: 'tank', metric: 'temperature', q: 'mean(temperature) last 10m', prefix: 'lattice/' };
let site: TestSite;

beforeAll(async () => {
  site = await TestSite.start();
  const { node } = site;
  await node.cli('device add tank');
  await node.cli('alert add warm --when', 'temperature > 5');
  const client = await connect(node, node.endpoints, { protocolVersion: 5 });
  const reading = { temperature: 7.5, battery: 80, open: true, mode: 'eco' };
  await client.publishAsync('mesh/v1/home/tank/state', JSON.stringify(reading), { qos: 1 });
  await client.publishAsync('mesh/v1/home/tank/state', '{"temperature":', { qos: 1 });
  await client.endAsync();
  await eventually(async () => expect(await (await get(DEVICES.get)).json()).toMatchObject({ metrics: reading }));
});
afterAll(() => site?.destroy());

/** Gives the operation those of the query parameters above that it requires. */
function get(op: Operation): Promise<Response> {
  const { endpoints } = site.node;
  const missing = op.query?.safeParse({}).error?.issues.map(({ path }) => path[0]) ?? [];
  const given = Object.fromEntries(Object.entries(query).filter(([key]) => missing.includes(key)));
  return gatewayRequest(endpoints.gateways[0]!.http + urlOf(op, { params, query: given }), { account: endpoints });
}

it('declares every field of what each read returns', async () => {
  const answered: string[] = [];
  for (const op of GATEWAY_OPERATIONS) {
    if (op.method !== 'GET' || op.responseType || /:(?!site|device)/.test(op.path) || op === DEVICES.logs) continue;
    const response = await get(op);
    const text = await response.text();
    expect.soft(text, op.name).not.toContain('does not fit its schema');
    if (!response.ok) continue;
    answered.push(op.name);
    expect.soft(op.response?.parse(JSON.parse(text)), op.name).toMatchObject(JSON.parse(text));
  }
  expect(answered.length).toBeGreaterThan(50);
});

const base64 = (text: string): string => Buffer.from(text).toString('base64');
const CSV = 'time,device,temperature,energy (kWh)\n2026-01-01T00:00:00Z,old,1,5\n2026-01-01T01:00:00Z,old,2,6\n';

it.each([
  [DEVICES.decode, { topic: 'mesh/v1/home/tank/state', payloadBase64: base64('{"temperature":7,"open":true}') }],
  [DEVICES.decode, { topic: 'mesh/v1/home/tank/state', payloadBase64: base64('{') }],
  [DEVICES.decode, { topic: 'mesh/v1/home/tank/meta', payloadBase64: base64('{"name":"Tank"}') }],
  [IMPORT.file, { name: 'old.csv', contentBase64: base64(CSV), dryRun: true }],
])('declares every field of preview %#', async (op, body) => {
  const { endpoints } = site.node;
  const sent = await (await gatewayRequest(endpoints.gateways[0]!.http + op.path, { account: endpoints, body })).json();
  expect(op.response.parse(sent)).toEqual(sent);
});

it('refuses to send a response that does not fit its schema, in tests', async () => {
  const { response } = GATEWAY.jobs;
  const logged = vi.spyOn(console, 'error').mockImplementation(() => {});
  Object.assign(GATEWAY.jobs, { response: z.object({ missing: z.string() }) });
  onTestFinished(() => {
    Object.assign(GATEWAY.jobs, { response });
    logged.mockRestore();
  });
  expect(await (await get(GATEWAY.jobs)).text()).toContain('GET /jobs does not fit its schema');
});
