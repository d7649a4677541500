import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import { openSite } from '../../../library/site/index.ts';
import { cutOff } from '../../support/cut-off.ts';
import { eventually } from '../../support/eventually.ts';
import { FaultProxy } from '../../support/fault-proxy.ts';
import { TestSite } from '../../support/in-process/index.ts';

let mesh: TestSite;
let login: { username: string; password: string };
let urls: string[];

async function clientAt(...apiUrls: (string | undefined)[]) {
  const client = await eventually(() => openSite({ ...login, apiUrls: apiUrls as string[] }));
  onTestFinished(() => client.close());
  return client;
}

beforeAll(async () => {
  mesh = await TestSite.start({ nodes: 3 });
  const { username, password } = await mesh.node.json('user add backend --prefix orchard/');
  login = { username, password };
  urls = loadEndpoints(mesh.node.dataDir).gateways.map(({ http }) => http);
});
afterAll(() => mesh?.destroy());

it('two clients write on both sides of a partition, and agree afterwards', async () => {
  const [major, minor] = [await clientAt(urls[0]), await clientAt(urls[1])];
  const proxy = await FaultProxy.open(Number(new URL(urls[1] as string).port));
  onTestFinished(() => proxy.close());
  const roaming = await clientAt(`http://127.0.0.1:${proxy.port}`, urls[2]);
  const objectsOf = ({ state }: typeof major) =>
    [state.counter('orchard/visits'), state.set('orchard/inspected'), state.map('orchard/queens')] as const;
  const valuesOf = (client: typeof major) => Promise.all(objectsOf(client).map((each) => each.value()));
  const [[visitsA, setA, mapA], [visitsB, setB, mapB]] = [objectsOf(major), objectsOf(minor)];
  await visitsA.add(1);
  await setA.add(['kept', 'removed']);
  await eventually(async () => expect(await valuesOf(minor)).toEqual([1, new Set(['kept', 'removed']), new Map()]));
  const leader = await minor.elect('orchard/leader');
  const successor = major.elect('orchard/leader').then((held) => ({ held, wasAborted: leader.signal.aborted }));

  const mend = cutOff(mesh.nodes[1]!, mesh.nodes);
  await Promise.all([visitsA.add(10), visitsB.add(100), setA.delete('kept'), mapA.set('hive-7', 'earlier')]);
  await mesh.clock.advance(20_000, { stepMs: 100 });
  await Promise.all([visitsA.add(-2), setA.add('a'), setB.add(['b', 'kept']), setB.delete('removed')]);
  await mapB.set('hive-7', 'later');
  expect(await valuesOf(major)).toEqual([9, new Set(['a', 'removed']), new Map([['hive-7', 'earlier']])]);
  expect(await valuesOf(minor)).toEqual([101, new Set(['b', 'kept']), new Map([['hive-7', 'later']])]);

  // The isolated side has no quorum, so its leader has stepped down.
  const stop = new AbortController();
  const stuck = Array.from({ length: 48 }, () =>
    minor.kv.put('orchard/x', '', { signal: stop.signal, timeoutMs: 600_000 }).catch((error) => error),
  );
  // Writes that wait for a quorum do not hold up the shared state.
  await setB.add('b');
  stop.abort();
  expect(new Set(await Promise.all(stuck))).toEqual(new Set([stop.signal.reason]));
  const { held, wasAborted } = await successor;
  expect([wasAborted, held.fencingToken > leader.fencingToken]).toEqual([true, true]);

  // The isolated gateway counts an addition, but its response is lost, and the client retries on the other side.
  proxy.silence('fromTarget');
  await objectsOf(roaming)[0].add(1_000);
  await objectsOf(roaming)[0].add(10_000);
  await eventually(async () => expect([await visitsA.value(), await visitsB.value()]).toEqual([11_009, 1_101]));

  const watched = (async () => {
    for await (const count of visitsB.watch()) if (count !== 1_101) return count;
    return undefined;
  })();
  mend();
  const merged = [11_109, new Set(['a', 'b', 'kept']), new Map([['hive-7', 'later']])];
  for (const client of [major, minor, roaming])
    await eventually(async () => expect(await valuesOf(client)).toEqual(merged), 120_000, 500);
  expect(await watched).toBeGreaterThan(1_101);
});
