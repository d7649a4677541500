import { afterAll, beforeAll, beforeEach, expect, it, onTestFailed } from 'vitest';
import { seededRandom } from '../../core/base/random/index.ts';
import { eventually } from '../support/eventually.ts';
import { SEED } from '../support/seed.ts';
import { IS_FULL } from '../support/tier.ts';
import { describeOnLan, soon, TEST_TIMEOUT_MS } from './lan.ts';
import type { Machine } from './machine.ts';
import { BUFFER_BYTES, HUB_ADDRESS, RemoteSite, ServedSite, type Value } from './remote-site.ts';

const SLOW = { timeout: TEST_TIMEOUT_MS };
const DEVICES = ['cold-room', 'freezer', 'counter', 'cellar'];
/**
 * Extra fields that make readings large, so that few are needed to overflow a site's buffer of readings for the hub during an outage. The
 * text compresses well, so sending it to the hub is still quick.
 */
const PADDING = { note: 'n'.repeat(250), remark: 'r'.repeat(250) };

const random = seededRandom(SEED);
const readings = (count: number, more: object = {}): object[] =>
  Array.from({ length: count }, () => ({
    temperature: 10 * random.next(),
    level: Math.floor(100 * random.next()),
    ...more,
  }));

function expectSame(found: Value[], wanted: Value[], what: string): void {
  const linesOf = (values: Value[]) =>
    new Set(values.map((each) => `${each.device} ${each.timeMs} ${each.metric} ${each.value}`));
  const [missing, extra] = [linesOf(wanted), linesOf(found)];
  for (const line of missing) if (extra.delete(line)) missing.delete(line);
  const difference = { count: found.length, missing: [...missing].slice(0, 5), extra: [...extra].slice(0, 5) };
  expect(difference, what).toEqual({ count: wanted.length, missing: [], extra: [] });
}

async function crash(machine: Machine): Promise<void> {
  await machine.node?.stop('SIGKILL');
  await machine.serve();
}

function scenario(): void {
  let hub: ServedSite;
  let farm: RemoteSite;
  let kiosk: RemoteSite;
  /** The sites that go through an outage, and are never revoked. */
  let lasting: RemoteSite[];
  let sites: RemoteSite[];
  let hasFailed = false;

  const atEach = (work: (site: RemoteSite, index: number) => Promise<unknown>) => Promise.all(sites.map(work));
  const summaryOf = async ({ name }: ServedSite) => (await hub.api(`8181/hub/sites/${name}`)).site;

  /** Waits until the site's store holds exactly the expected `site.values`, and resolves with the store's contents. */
  const storedAt = (site: ServedSite): Promise<Value[]> =>
    soon(async () => {
      const stored = await site.stored();
      expectSame(
        stored.filter(({ metric }) => metric !== 'tq'),
        site.values,
        `${site.name} itself`,
      );
      return stored;
    });

  async function hubEquals(site: RemoteSite): Promise<void> {
    const wanted = await storedAt(site);
    await soon(async () => expectSame(await hub.stored(site.name), wanted, `${site.name} at the hub`));
  }

  async function report(site: ServedSite, count: number): Promise<void> {
    await Promise.all(
      DEVICES.map((device, at) => site.publish(device, readings(count), { node: at % site.machines.length })),
    );
  }

  beforeAll(async () => {
    hub = new ServedSite('hub');
    [farm, kiosk] = [new RemoteSite('farm', 2), new RemoteSite('kiosk')];
    lasting = IS_FULL ? [farm, new RemoteSite('shop')] : [farm];
    sites = [...lasting, kiosk];
    const { namespace } = hub.machines[0];
    namespace.ip(`address add ${HUB_ADDRESS}/32 dev lo`);
    await atEach((site, at) => site.plugInto(namespace, at + 1));
    await Promise.all([hub.start('--advertise', HUB_ADDRESS), atEach((site) => site.start())]);
  }, TEST_TIMEOUT_MS);
  beforeEach(({ skip }) => {
    skip(hasFailed, 'an earlier step failed');
    onTestFailed(async () => {
      hasFailed = true;
      for (const site of [hub, ...sites]) {
        const state = await site.api(site === hub ? '8181/hub/sites' : '8181/hub/uplink/history').catch(String);
        process.stderr.write(`${site.name}: ${JSON.stringify(state)}\n`);
        for (const { node } of site.machines) process.stderr.write(`${node?.stderr.slice(-2_000)}\n`);
      }
    });
  });
  afterAll(() => Promise.all([hub, ...sites].map((site) => site.destroy())));

  it('keeps devices with the same name apart', SLOW, async () => {
    await atEach(async (site) => {
      const { token } = await hub.lattice(`hub invite ${site.name}`);
      await site.lattice(`hub connect ${token}`);
      await report(site, 20);
    });
    await report(hub, 5);
    await atEach(hubEquals);
  });

  it('loses nothing when the hub and the sites are killed during a transfer', SLOW, async () => {
    const query = new URLSearchParams({ db: 'lattice', q: "SELECT count(level) FROM reading WHERE site = 'kiosk'" });
    const received = async (): Promise<number> =>
      (await hub.api(`8086/query?${query}`)).results[0].series[0].values[0][1];
    const before = await received();
    const published = atEach((site) => report(site, 600));
    await eventually(async () => expect(await received()).toBeGreaterThan(before), 60_000, 100);
    await hub.machines[0].node?.stop('SIGKILL');
    await published;
    await Promise.all([crash(hub.machines[0]), crash(kiosk.machines[0]), crash(farm.machines[0])]);
    await atEach((site) => report(site, 5));
    await atEach(hubEquals);
  });

  it('catches up after an outage that outlasts the buffer, with a rename, a deletion and a crash', SLOW, async () => {
    async function outage(site: RemoteSite, renamed: string): Promise<void> {
      await site.setOffline(true);
      await site.publish('cold-room', readings(BUFFER_BYTES / JSON.stringify(PADDING).length, PADDING));
      await report(site, 20);
      await storedAt(site);
      await site.lattice(`device rename freezer ${renamed} --yes`);
      for (const value of site.values) if (value.device === 'freezer') value.device = renamed;
      await site.lattice('data delete --device cellar --metric temperature --above 7 --yes');
      site.values = site.values.filter(
        ({ device, metric, value }) => device !== 'cellar' || metric !== 'temperature' || Number(value) <= 7,
      );
      await soon(async () => expect(await summaryOf(site)).toMatchObject({ health: 'silent' }));
      await site.setOffline(false);
      await crash(site.machines.at(-1) as Machine);
      await site.publish('freezer', readings(5), { storedAs: renamed });
      await hubEquals(site);
      // The site's buffer dropped readings during the outage. They can only have reached the hub through the history sync, which compares
      // checksums with the hub and resends the data that differs.
      await soon(async () => expect((await site.api('8181/hub/uplink/history')).resent).toBeGreaterThan(0));
    }
    const item = { kind: 'tile', site: 'farm', device: 'freezer' };
    await soon(() => hub.api('8181/boards', '--json', JSON.stringify({ name: 'Freezers', item })));
    await Promise.all(lasting.map((site) => outage(site, site === farm ? 'ice-cream' : 'meat')));
    const pins = [{ item: { ...item, device: 'ice-cream' } }];
    await soon(async () => expect(await hub.api('8181/boards')).toMatchObject({ boards: [{ pins }] }));
  });

  it('takes nothing more from a revoked site, which carries on alone', SLOW, async () => {
    const before = await storedAt(kiosk);
    await hub.lattice('hub revoke kiosk');
    await kiosk.lattice('data delete --device cellar --yes');
    kiosk.values = kiosk.values.filter(({ device }) => device !== 'cellar');
    await Promise.all([crash(hub.machines[0]), crash(kiosk.machines[0])]);
    await atEach((site) => site.publish('cold-room', readings(5)));
    await storedAt(kiosk);
    await soon(async () => expect(await kiosk.api('8181/hub/uplink')).toMatchObject({ state: 'revoked' }));
    expectSame(await hub.stored('kiosk'), before, 'kiosk at the hub');
  });

  it('ends equal to each site, value by value, and says so', SLOW, async () => {
    await storedAt(hub);
    for (const site of lasting) {
      await hubEquals(site);
      expect(await site.lostPackets()).toBeGreaterThan(0);
      await soon(async () => {
        const { sent, stored, missing = 0, backlog, isStale } = await summaryOf(site);
        expect({ stored, missing, backlog, isStale }).toEqual({ stored: sent, missing: 0, backlog: 0, isStale: false });
        expect(await site.api('8181/hub/uplink/history')).toMatchObject({ editsLeft: 0, differing: [] });
      });
    }
    const exported = (site: ServedSite, more = '') =>
      site.machines[0].shell(`lattice data export --device ice-cream ${more}`);
    expect(await exported(hub, '--site farm')).toBe(await exported(farm));
    expect((await hub.lattice('hub sites')).sites.at(-1)).toMatchObject({ name: 'kiosk', health: 'revoked' });
  });
}

describeOnLan(`sites behind NAT, and their hub (seed ${SEED})`, scenario, ['nft']);
