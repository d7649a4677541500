import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { gatewayShards, gatewayStatus } from '../../cli/clients/gateway-api.ts';
import type { ShardsView } from '../../core/protocol/index.ts';
import { loadEndpoints } from '../../core/site/local-mesh/index.ts';
import { cutOff } from '../support/cut-off.ts';
import { eventually } from '../support/eventually.ts';
import { countOf, expectClosedAccount, runFleet } from '../support/fleet-account.ts';
import { TestSite } from '../support/in-process/index.ts';
import type { TestMesh } from '../support/mesh.ts';
import { assertShardsBalanced } from '../support/mesh-faults.ts';

/*
 * Cuts one gateway off from the other two, while all still reach the brokers and the store. It still believes that it owns its
 * shards, and the others reassign them. Both sides then store readings and write the shared state.
 */
const CUT_OFF = 'gateway-2';
let mesh: TestMesh;
let site: TestSite;

const soon = (check: () => Promise<void>): Promise<void> => eventually(check, 60_000, 500);

beforeAll(async () => {
  site = await TestSite.start({ nodes: 3 });
  mesh = site.node;
});

afterAll(() => site?.destroy());

it('a partition of one gateway against two costs no reading and stores none twice, and afterwards all have the same state', async () => {
  mesh.endpoints = loadEndpoints(mesh.dataDir);
  await soon(() => assertShardsBalanced(mesh));
  const stopFleet = runFleet(mesh, 'parted');
  onTestFinished(async () => void (await stopFleet()));
  await soon(async () => expect(await countOf(mesh, 'parted')).toBeGreaterThan(200));
  const ownedBefore = ownedIn(await view('gateway-1'));
  expect(ownedBefore.length).toBeGreaterThan(5);
  const mend = cutOff(site.nodes[1]!, site.nodes);
  await soon(async () => expect(ownedIn(await view('gateway-1'))).toEqual([]));
  const [before, storedBefore] = [await statusOf(CUT_OFF), await countOf(mesh, 'parted')];
  await soon(async () => expect(await countOf(mesh, 'parted')).toBeGreaterThan(storedBefore + 100));
  // The isolated gateway keeps storing, and loses its leader after its election timeout.
  await soon(async () => {
    const during = await statusOf(CUT_OFF);
    expect(during.written?.stored).toBeGreaterThan(before.written?.stored ?? 0);
    expect(during.agreement?.leader).toBeUndefined();
  });
  expect(ownedIn(await view(CUT_OFF))).toEqual(ownedBefore);
  mend();
  await soon(async () => expect(ownedIn(await view('gateway-1'))).toEqual(ownedBefore));
  await expectClosedAccount(mesh, 'parted', await stopFleet());
  await soon(async () => {
    const [first, ...others] = await Promise.all(mesh.endpoints.gateways.map(({ id }) => sharedBy(id)));
    for (const other of others) expect(other).toEqual(first);
  });
});

const ownedIn = ({ shards }: ShardsView): number[] =>
  shards.flatMap(({ shard, owner }) => (owner === CUT_OFF ? [shard] : []));

const endpointOf = (id: string) => mesh.endpoints.gateways.find((gateway) => gateway.id === id)!;

const view = async (gateway: string): Promise<ShardsView> =>
  (await gatewayShards(mesh.endpoints, endpointOf(gateway))) as ShardsView;

const statusOf = (gateway: string) => gatewayStatus(mesh.endpoints, endpointOf(gateway));

/** The size of a gateway's shared state. Rejects while the state is incomplete or diverged. */
async function sharedBy(gateway: string) {
  const { state } = await statusOf(gateway);
  expect(state).toMatchObject({ isWhole: true, diverged: 0 });
  return { docs: state?.docs, entries: state?.entries };
}
