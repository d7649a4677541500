import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { expect, onTestFailed, onTestFinished } from 'vitest';
import { tlsUrl } from '../../core/net/index.ts';
import { loadEndpoints } from '../../core/site/local-mesh/index.ts';
import { ENTRY } from '../support/mesh.ts';
import type { NamespaceProcess } from '../support/namespaces.ts';
import { shortLivedNode } from '../support/startup-snapshot.ts';
import { Switch } from '../support/switch.ts';
import { soon } from './lan.ts';
import { Machine } from './machine.ts';

export const addressOf = ({ namespace }: Machine): string =>
  /inet ([\d.]+)/.exec(namespace.ip('address show scope global'))?.[1] ?? '';

/** A switch with a Pi, for one test in which the site's addresses change. */
export class MovingSite {
  readonly lan = new Switch();
  readonly machines: Machine[] = [];
  pi!: Machine;
  shim: NamespaceProcess | undefined;
  program = [...shortLivedNode(), ENTRY, 'shim'];
  #recorded = 0;

  constructor() {
    onTestFailed(() => {
      console.error(this.shim?.stdout.slice(-6_000), ...this.machines.map(({ node }) => node?.stderr.slice(-1_500)));
    });
    onTestFinished(async () => {
      for (const { node } of this.machines) node?.signal('SIGKILL');
      await Promise.all([...this.machines, this.lan].map((each) => each.destroy()));
    });
  }

  /** A machine at 10.1.0.`host`, or else without an address. */
  async machine(host?: number): Promise<Machine> {
    const machine = new Machine(0);
    this.machines.push(machine);
    await this.lan.plug(machine.namespace, 'eth0', ...(host ? [`10.1.0.${host}/24`] : []));
    return machine;
  }

  /** Replaces a machine's network adapter with one at 10.1.0.`host`. */
  async move({ namespace }: Machine, host: number): Promise<void> {
    namespace.ip('link delete eth0');
    await this.lan.plug(namespace, 'eth0', `10.1.0.${host}/24`);
  }

  async join(node: Machine, first: Machine): Promise<void> {
    await node.serve('--join', JSON.parse(await first.shell('lattice token create --json')).token);
  }

  /** Starts a shim that knows only the node's present address and the site's CA, as on a card. */
  async provision(pi: Machine, node: Machine, settings: object = {}): Promise<void> {
    this.pi = pi;
    const { url, username, password } = JSON.parse(await node.shell('lattice device add pi --json'));
    const files = {
      caFile: join(pi.home, 'ca.crt'),
      dataDir: join(pi.home, 'data'),
      socketPath: join(pi.home, 'sock'),
    };
    const config = { device: 'pi', brokers: [tlsUrl(url)], username, password, intervalMs: 1_000 };
    writeFileSync(files.caFile, loadEndpoints(join(node.home, '.lattice')).ca ?? '');
    writeFileSync(join(pi.home, 'shim.yaml'), JSON.stringify({ ...config, ...files, ...settings }));
    await this.reboot();
    await this.connectsTo(node);
  }

  async reboot(): Promise<void> {
    await this.shim?.stop();
    this.shim = this.pi.namespace.start(...this.program, '--config', join(this.pi.home, 'shim.yaml'));
    await this.shim.printed('shim started');
  }

  /** The fields of the shim's log lines with this message, since it booted. */
  logged(message: string): Record<string, unknown>[] {
    const lines = this.shim?.stdout.split('\n').filter((line) => line.endsWith(`"msg":"${message}"}`)) ?? [];
    return lines.map((line) => JSON.parse(line));
  }

  connectsTo(...nodes: Machine[]): Promise<void> {
    const urls = nodes.map((node) => `mqtts://${addressOf(node)}:1883`);
    return soon(async () => expect(urls).toContain(this.logged('connected').at(-1)?.['broker']));
  }

  /** Gives the shim the next numbered reading. */
  async record(): Promise<void> {
    const socket = connect(join(this.pi.home, 'sock'));
    socket.write(`{"level":${this.#recorded++}}\n`);
    expect(String(await once(socket, 'data'))).toBe('ok\n');
    socket.destroy();
  }

  async stored(node: Machine): Promise<number[]> {
    const { username, password } = loadEndpoints(join(node.home, '.lattice'));
    const url = 'http://127.0.0.1:8086/query?db=lattice&q=SELECT+level+FROM+reading';
    const { results } = JSON.parse(
      await node.namespace.run('curl', '-fsS', '--noproxy', '*', '-u', `${username}:${password}`, url),
    );
    return (results[0].series?.[0].values ?? [])
      .map(([, level]: [string, number]) => level)
      .sort((a: number, b: number) => a - b);
  }

  /** Records one more reading, and waits until the node has each one once. */
  async deliversTo(node: Machine): Promise<void> {
    await this.record();
    await soon(async () => expect(await this.stored(node)).toEqual([...Array(this.#recorded).keys()]));
  }
}
