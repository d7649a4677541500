import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { eventually } from '../support/eventually.ts';
import { Namespace } from '../support/namespaces.ts';
import { soon } from './lan.ts';
import { Machine } from './machine.ts';

export const BUFFER_BYTES = 1024 * 1024;
const SETTINGS = { gateway: { uplink: { intervalMs: 1_000 }, buffer: { bytesMax: BUFFER_BYTES } } };
const ROUTER = '192.168.78.254';
export const HUB_ADDRESS = '10.9.0.1';
/**
 * The `tc` queueing discipline that slows and delays the link: a token bucket filter. `FIREWALL` adds the packet loss. netem could do both,
 * but many kernels lack it.
 */
const SHAPER = 'tbf rate 256kbit burst 2k latency 500ms';
const FIREWALL = `table ip router {
  counter lost {}
  chain nat { type nat hook postrouting priority 100; oifname "wan*" masquerade; }
  chain outage {}
  chain wan { jump outage; numgen random mod 100 < 3 counter name lost drop; }
  chain forward { type filter hook forward priority 0; iifname "wan*" ct state new drop; iifname "wan*" jump wan; oifname "wan*" jump wan; }
}`;

export type Value = { device: string; timeMs: number; metric: string; value: unknown };

/** Machines that run `serve`, and a model of the values that their brokers have acknowledged. */
export class ServedSite {
  readonly name: string;
  readonly machines: [Machine, ...Machine[]];
  values: Value[] = [];
  #password = '';
  #lastMs = 0;

  constructor(name: string, nodes = 1) {
    this.name = name;
    this.machines = [new Machine(1), ...Array.from({ length: nodes - 1 }, (_, at) => new Machine(at + 2))];
  }

  async start(...args: string[]): Promise<void> {
    const [first, ...others] = this.machines;
    for (const { home } of this.machines) {
      mkdirSync(join(home, '.lattice'));
      writeFileSync(join(home, '.lattice/settings.yaml'), JSON.stringify(SETTINGS));
    }
    await first.serve('--listen', '0.0.0.0', ...args);
    this.#password = first.endpoints.password;
    for (const other of others) await other.serve('--join', (await this.lattice('token create')).token);
  }

  async lattice(command: string) {
    return JSON.parse(await this.machines[0].shell(`lattice ${command} --json`));
  }

  /** Calls the HTTP API, which is far cheaper than a command. `path` begins with the port, as in `8181/hub/uplink/history`. */
  async api(path: string, ...more: string[]) {
    const options = ['-fsSg', '-m60', '--noproxy', '*', '-u', `operator:${this.#password}`, ...more];
    return JSON.parse(await this.machines[0].namespace.run('curl', ...options, `http://127.0.0.1:${path}`));
  }

  /**
   * Publishes readings, and adds them to the expected `values`. Each payload carries a unique timestamp, so a retried publish overwrites
   * the same points. `storedAs` is the device's name in the store, if it has been renamed.
   */
  async publish(device: string, readings: object[], { node = 0, storedAs = device } = {}): Promise<void> {
    const machine = this.machines[node] as Machine;
    this.#lastMs = Math.max(this.#lastMs, Date.now());
    const lines = readings.map((fields) => {
      const timeMs = ++this.#lastMs;
      for (const [metric, value] of Object.entries(fields))
        this.values.push({ device: storedAs, timeMs, metric, value });
      return `${JSON.stringify({ ts: timeMs, ...fields })}\n`;
    });
    // Waits until the timestamps are in the past, since a deletion or rename skips readings from the future.
    await eventually(() => expect(Date.now()).toBeGreaterThan(this.#lastMs));
    writeFileSync(join(machine.home, device), lines.join(''));
    const login = `-h 127.0.0.1 -p 1883 -u operator -P '${this.#password}'`;
    await soon(() => machine.shell(`mosquitto_pub ${login} -q 1 -t mesh/v1/home/${device}/state -l < ${device}`));
  }

  /** Every field of every reading with this `site` tag. */
  async stored(site = 'home'): Promise<Value[]> {
    const q = `SELECT * FROM reading WHERE site = '${site}' GROUP BY *`;
    const [{ series = [], error }] = (
      await this.api(`8086/query?${new URLSearchParams({ db: 'lattice', epoch: 'ms', q })}`)
    ).results;
    if (error) throw new Error(error);
    const found: Value[] = [];
    for (const { tags, columns, values } of series) {
      for (const [timeMs, ...row] of values) {
        for (const [at, value] of row.entries())
          if (value !== null)
            found.push({ device: tags.device, timeMs, metric: columns[at + 1].replace(/_text$/, ''), value });
      }
    }
    return found;
  }

  async destroy(): Promise<void> {
    await Promise.all(this.machines.map((machine) => machine.node?.stop('SIGKILL')));
    await Promise.all(this.machines.map((machine) => machine.destroy()));
  }
}

/** A site behind a NAT router with a slow, lossy link. All sites have the same private addresses, to which the hub has no route. */
export class RemoteSite extends ServedSite {
  readonly router = new Namespace();

  async plugInto(hub: Namespace, subnet: number): Promise<void> {
    const [{ router }, wan] = [this, `wan${subnet}`];
    router.ip('link add switch0 up type bridge mcast_snooping 0');
    router.ip(`address add ${ROUTER}/24 dev switch0`);
    for (const machine of this.machines) {
      await machine.plugInto(router);
      machine.namespace.ip(`route add ${HUB_ADDRESS} via ${ROUTER}`);
    }
    await router.link(wan, [`10.9.${subnet}.2/30`], hub, [`10.9.${subnet}.1/30`]);
    router.ip(`route add ${HUB_ADDRESS} via 10.9.${subnet}.1`);
    await router.run('sh', '-c', 'echo 1 > /proc/sys/net/ipv4/ip_forward');
    await router.run('nft', FIREWALL);
    for (const end of [router, hub]) await end.run(...`tc qdisc add dev ${wan} root ${SHAPER}`.split(' '));
  }

  /** Packets vanish without a reset, as on a mobile link. */
  async setOffline(isOffline: boolean): Promise<void> {
    await this.router.run('nft', isOffline ? 'add rule ip router outage drop' : 'flush chain ip router outage');
  }

  async lostPackets(): Promise<number> {
    return Number(/packets (\d+)/.exec(await this.router.run('nft', 'list counter ip router lost'))?.[1]);
  }

  override async destroy(): Promise<void> {
    await super.destroy();
    await this.router.destroy();
  }
}
