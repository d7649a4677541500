import { mkdtempSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { eventually } from '../../../cli/clients/eventually.ts';
import { loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import { ENTRY } from '../../support/mesh.ts';
import { Namespace } from '../../support/namespaces.ts';
import { figureOf, type OwnFigure } from '../tell.ts';

const SENSORS = 25;
const MINUTE_MS = 60_000;
const MONTH_MINUTES = 30 * 24 * 60;
/** How long traffic is measured: enough for four heartbeats of an idle site, and one comparison of that site's state with the hub's. */
const WINDOW_MINUTES = 16;
const ETHERNET_BYTES = 14;
const DRAIN_TIMEOUT_MS = 18 * MINUTE_MS;

/** A simulated machine that runs `lattice serve` in its own Linux network namespace. */
class Machine extends Namespace {
  readonly data: string;

  constructor(folder: string, intervalMs = MINUTE_MS) {
    super();
    this.data = mkdtempSync(join(folder, 'node-'));
    writeFileSync(join(this.data, 'settings.yaml'), JSON.stringify({ gateway: { uplink: { intervalMs } } }));
  }

  serve(...args: string[]): Promise<void> {
    return this.start(process.execPath, ENTRY, 'serve', '--json', '--data', this.data, ...args).printed('\n');
  }

  async lattice(...args: string[]) {
    return JSON.parse(await this.run(process.execPath, ENTRY, ...args, '--json', '--data', this.data));
  }

  /** Starts Lattice on this machine, and connects it to the hub as the site `name`, over a virtual network link of the same name. */
  async connect(hub: Machine, name: string, subnet: number): Promise<void> {
    await this.link(name, [`10.77.${subnet}.2/24`], hub, [`10.77.${subnet}.1/24`]);
    // Imitate a mobile link: no ARP or multicast, and no segmentation offload, so that the byte counters include every packet's headers.
    for (const end of [this, hub]) {
      end.ip(`link set ${name} address 02:00:00:00:00:01 arp off multicast off gso_max_segs 1`);
      await end.run('sysctl', '-e', `net.ipv6.conf.${name}.disable_ipv6=1`);
    }
    await this.serve();
    const url = `https://10.77.${subnet}.1:${new URL(loadEndpoints(hub.data).gateways[0]!.http).port}`;
    await this.lattice('hub', 'connect', (await hub.lattice('hub', 'invite', name, '--url', url)).token);
  }

  startSensors(intervalMs: number, pastReadings: number): Promise<void> {
    const args = [this.data, SENSORS, intervalMs, pastReadings].map(String);
    return this.start(process.execPath, join(import.meta.dirname, 'sensors.ts'), ...args).printed('live');
  }

  ipBytes(link: string): number {
    const [
      {
        stats64: { rx, tx },
      },
    ] = JSON.parse(this.ip(`-json -stats link show ${link}`));
    return rx.bytes + tx.bytes - ETHERNET_BYTES * (rx.packets + tx.packets);
  }

  /** The first row of each series. */
  async query(statement: string): Promise<number[][]> {
    const { store, username, password } = loadEndpoints(this.data);
    const url = `${store.url}/query?${new URLSearchParams({ db: store.db, epoch: 'ms', q: statement })}`;
    const { results } = JSON.parse(
      await this.run('curl', '-sSf', '--noproxy', '*', '-u', `${username}:${password}`, url),
    );
    return (results[0].series ?? []).map(({ values }: { values: number[][] }) => values[0]);
  }

  async count(untilMs: number): Promise<number> {
    return (await this.query(`SELECT count(temperature) FROM reading WHERE time < ${untilMs}ms`))[0]?.[1] ?? 0;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.destroy();
  }
}

export async function measureTraffic(folder: string, minuteMs: number): Promise<OwnFigure[]> {
  await using hub = new Machine(folder);
  await using busy = new Machine(folder, minuteMs);
  await using idle = new Machine(folder, minuteMs);
  await hub.serve('--listen', '0.0.0.0');
  await Promise.all([busy.connect(hub, 'busy', 1), idle.connect(hub, 'idle', 2)]);
  await busy.startSensors(minuteMs, 3);
  // Wait before counting bytes, since a site's first requests also carry the one-time descriptions of its devices.
  await sleep(Math.max(20_000, 2.5 * minuteMs));
  const before = { busy: hub.ipBytes('busy'), idle: hub.ipBytes('idle') };
  await sleep(WINDOW_MINUTES * minuteMs);
  const monthly = (name: string, link: 'busy' | 'idle', goal: number): OwnFigure => {
    const mb = Math.round(((hub.ipBytes(link) - before[link]) * MONTH_MINUTES) / WINDOW_MINUTES / 1e5) / 10;
    return figureOf(name, mb, 'MB a month', `under ${goal}`, mb < goal);
  };
  const figures = [monthly('25 sensors', 'busy', 40), monthly('idle', 'idle', 10)];
  const untilMs = Date.now() - 2 * minuteMs;
  const [taken, stored] = [await busy.count(untilMs), await hub.count(untilMs)];
  return [...figures, figureOf('at the hub', stored, 'readings', `all ${taken}`, stored === taken && taken > 0)];
}

export async function measureBacklog(folder: string, hours: number): Promise<OwnFigure[]> {
  await using hub = new Machine(folder);
  await using site = new Machine(folder);
  await hub.serve('--listen', '0.0.0.0');
  await site.connect(hub, 'shop', 1);
  site.ip('link set shop down');
  await site.startSensors(MINUTE_MS, hours * 60);
  const untilMs = Date.now();
  await eventually(
    async () => {
      if ((await site.count(untilMs)) < SENSORS * hours * 60) throw new Error('The site is still storing its backlog.');
    },
    5 * MINUTE_MS,
    1_000,
  );
  for (const end of [site, hub])
    await end.run(...'tc qdisc add dev shop root tbf rate 50kbit burst 1600 latency 2s'.split(' '));
  site.ip('link set shop up');
  const [startMs, startBytes] = [Date.now(), hub.ipBytes('shop')];
  let [agesMs, lacking] = [[] as number[], Number.POSITIVE_INFINITY];
  let firstMs: number | undefined;
  while (lacking > 0 && Date.now() - startMs < DRAIN_TIMEOUT_MS) {
    await sleep(2_000);
    lacking = (await site.count(untilMs)) - (await hub.count(untilMs));
    const latest = await hub.query('SELECT last(temperature) FROM reading GROUP BY device');
    if (latest.length < SENSORS) continue;
    firstMs ??= Date.now();
    agesMs.push(Date.now() - Math.min(...latest.map(([atMs]) => atMs!)));
  }
  const seconds = (ms: number): number => Math.round(ms / 1_000);
  const ageS = seconds(Math.max(...agesMs));
  return [
    figureOf('first live values after', seconds((firstMs ?? Number.NaN) - startMs), 's'),
    figureOf(`${hours} hours drained in`, seconds(Date.now() - startMs), 's'),
    figureOf('on the wire', Math.round((hub.ipBytes('shop') - startBytes) / 1_000), 'kB'),
    figureOf('missing at the hub', lacking, 'readings', 'none', lacking === 0),
    figureOf('oldest live value', ageS, 's', 'under 120', agesMs.length > 0 && ageS < 120),
  ];
}
