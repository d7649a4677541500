import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Machine } from '../integration/machine.ts';
import { eventually } from './eventually.ts';
import { Namespace, type NamespaceProcess } from './namespaces.ts';

export const FLOATING = '192.168.78.50';
const TIMEOUT_MS = 180_000;

export interface ClientEvent {
  atMs: number;
  number: number;
}

/** A machine with a node and keepalived. */
export class SiteMachine extends Machine {
  readonly host: number;
  /** Stands for /etc. The checks run as `nobody`, who cannot enter the home folder. */
  readonly etc = mkdtempSync(join(tmpdir(), 'lattice-etc-'));
  name = '';
  keepalived: NamespaceProcess | undefined;

  constructor(host: number) {
    super(host);
    this.host = host;
    chmodSync(this.etc, 0o755);
  }

  get holdsAddress(): boolean {
    return this.namespace.ip(`address show to ${FLOATING}`) !== '';
  }

  /** Runs the command of the unit that `service install` writes, with its files in `etc`. */
  async startKeepalived(): Promise<void> {
    await this.shell(`lattice service install --user root --output ${this.etc}/lattice.service`);
    const unit = readFileSync(join(this.etc, 'lattice-keepalived.service'), 'utf8');
    const command = /^ExecStart=(.*)/m.exec(unit)?.[1]?.replaceAll(/\/etc\/lattice|\/run\/[\w-]+/g, this.etc) ?? '';
    this.keepalived = this.namespace.start('nice', '-n-10', ...command.split(' '), '--log-console', '--no-syslog');
  }

  override async destroy(): Promise<void> {
    this.node?.signal('SIGKILL');
    await super.destroy();
    rmSync(this.etc, { recursive: true, force: true });
  }
}

/** A site with a floating address on a switch of its own, and a machine for its clients. Needs root, keepalived and curl. */
export class FloatingSite {
  readonly lan = new Namespace();
  readonly client = new Machine(100);
  /** The running nodes. */
  machines: SiteMachine[] = [];
  password = '';
  /** The output of one-address-clients.ts. */
  clients: NamespaceProcess | undefined;
  #logsOfWiped = '';

  /** Resolves once a node holds the address. `args` are further options of the first `lattice serve`. */
  async start(nodes: number, ...args: string[]): Promise<void> {
    this.lan.ip('link add switch0 up type bridge mcast_snooping 0');
    await this.client.plugInto(this.lan);
    const first = await this.#add(1, '--listen', '0.0.0.0', '--floating-address', FLOATING, ...args);
    this.password = first.endpoints.password;
    // The clients log in as the operator, which only a trusted proxy may do without TLS.
    await first.shell(`lattice site set --trusted-proxy ${this.client.address}`);
    writeFileSync(join(this.client.home, 'ca.pem'), await first.shell('lattice ca export'));
    for (let host = 2; host <= nodes; host++) await this.join(host);
    await this.holder();
  }

  /** Adds a new machine at 192.168.78.`host`. */
  async join(host: number): Promise<SiteMachine> {
    return this.#add(host, '--join', (await this.lattice('token create')).token);
  }

  /** Runs a command with --json, by default on the oldest node. Rejects unless it succeeds. */
  async lattice(command: string, machine = this.machines[0]) {
    return JSON.parse((await machine?.shell(`lattice ${command} --json`)) ?? '');
  }

  /** Waits until exactly one node holds the address, other than `former`. */
  holder(former?: SiteMachine): Promise<SiteMachine> {
    const check = (): SiteMachine => {
      const [holder, ...more] = this.machines.filter(({ holdsAddress }) => holdsAddress);
      if (holder !== undefined && holder !== former && more.length === 0) return holder;
      throw new Error(`The address is on [${[holder, ...more].map((each) => each?.name)}].`);
    };
    return eventually(check, TIMEOUT_MS, 250);
  }

  /** Pulls the cable, so that no FIN or reset is sent, and discards the machine with its disk. */
  async wipe(machine: SiteMachine): Promise<void> {
    this.lan.ip(`link delete lan${machine.host}`);
    this.machines = this.machines.filter((each) => each !== machine);
    await machine.destroy();
    this.#logsOfWiped += logOf(machine);
  }

  startClients(): void {
    const script = join(import.meta.dirname, 'one-address-clients.ts');
    this.clients = this.client.namespace.start(
      process.execPath,
      script,
      `mqtt://${FLOATING}`,
      'operator',
      this.password,
    );
  }

  events(kind: 'reading' | 'order' | 'idle'): ClientEvent[] {
    const lines = this.clients?.stdout.matchAll(new RegExp(`^(\\d+) ${kind} (\\d+)\\n`, 'gm')) ?? [];
    return [...lines].map(([, atMs, number]) => ({ atMs: Number(atMs), number: Number(number) }));
  }

  /** An HTTPS request from the clients' machine, which verifies the certificate. */
  get(url: string): Promise<string> {
    return this.client.shell(`curl -fsSg -m30 --noproxy '*' --cacert ca.pem -u 'operator:${this.password}' '${url}'`);
  }

  /** The `level` of every stored reading. */
  async stored(host = FLOATING): Promise<number[]> {
    const { results } = JSON.parse(await this.get(`https://${host}:8086/query?db=lattice&q=SELECT+level+FROM+reading`));
    return (results[0].series?.[0].values ?? []).map(([, level]: [string, number]) => level);
  }

  logs(): string {
    return this.#logsOfWiped + this.machines.map(logOf).join('');
  }

  async destroy(): Promise<void> {
    await Promise.all([...this.machines, this.client, this.lan].map((each) => each.destroy()));
  }

  async #add(host: number, ...args: string[]): Promise<SiteMachine> {
    const machine = new SiteMachine(host);
    this.machines.push(machine);
    await machine.plugInto(this.lan);
    machine.name = /running as (\S+)\./.exec(await machine.serve(...args))?.[1] ?? '';
    await machine.startKeepalived();
    return machine;
  }
}

function logOf({ name, address, node, keepalived }: SiteMachine): string {
  return `== ${name} at ${address}\n${node?.stderr.slice(-6_000)}\n${keepalived?.stderr.slice(-2_000)}\n`;
}
