import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Endpoints, loadEndpoints } from '../../core/site/local-mesh/index.ts';
import { ENTRY } from '../support/mesh.ts';
import { Namespace, type NamespaceProcess } from '../support/namespaces.ts';
import { shortLivedNode } from '../support/startup-snapshot.ts';

const LAUNCHER = join(import.meta.dirname, '../../bin/lattice.js');

/** A machine on a switch, with its own home directory. Commands run there, with the default data folder and ports. */
export class Machine {
  readonly namespace = new Namespace();
  readonly home = mkdtempSync(join(tmpdir(), 'lattice-machine-'));
  readonly #port: string;
  address: string;
  /**
   * Whether to start the node through bin/lattice.js, which applies the production V8 options but doubles the startup cost. The default is
   * true only outside Vitest, that is, in benchmarks.
   */
  usesLauncher = process.env['VITEST'] === undefined;
  node: NamespaceProcess | undefined;

  constructor(host: number) {
    this.#port = `lan${host}`;
    this.address = `192.168.78.${host}`;
  }

  async plugInto(lan: Namespace): Promise<void> {
    await this.namespace.link(this.#port, [`${this.address}/24`], lan, []);
    lan.ip(`link set ${this.#port} master switch0`);
  }

  /** Runs a command line in a shell that has `lattice`. */
  shell(line: string): Promise<string> {
    return this.namespace.run(
      ...this.#env(),
      'sh',
      '-c',
      `lattice() { "${shortLivedNode().join('" "')}" "${ENTRY}" "$@"; }; ${line}`,
    );
  }

  /** Starts or restarts its node; resolves with the banner. */
  async serve(...args: string[]): Promise<string> {
    await this.node?.stop();
    const program = this.usesLauncher ? [process.execPath, LAUNCHER] : [...shortLivedNode(), ENTRY];
    this.node = this.namespace.start(...this.#env(), ...program, 'serve', ...args);
    await this.node.printed('Ctrl-C');
    return this.node.stdout;
  }

  /** Its node's addresses and login. The banner has no password, since it does not go to a terminal. */
  get endpoints(): Endpoints {
    return loadEndpoints(join(this.home, '.lattice'));
  }

  async wipe(): Promise<void> {
    await this.node?.stop('SIGKILL');
    rmSync(this.home, { recursive: true });
    mkdirSync(this.home);
  }

  /** Changes the address, like a new DHCP lease. */
  moveTo(host: number): void {
    this.namespace.ip(`address delete ${this.address}/24 dev ${this.#port}`);
    this.address = `192.168.78.${host}`;
    this.namespace.ip(`address add ${this.address}/24 dev ${this.#port}`);
  }

  /** Drops the packets between this machine and the others; returns the call that ends the partition. */
  partitionFrom(others: readonly Machine[]): () => void {
    const routes = (verb: string): void => {
      for (const { address } of others) this.namespace.ip(`route ${verb} blackhole ${address}`);
      for (const { namespace } of others) namespace.ip(`route ${verb} blackhole ${this.address}`);
    };
    routes('add');
    return () => routes('delete');
  }

  async destroy(): Promise<void> {
    await this.namespace.destroy();
    rmSync(this.home, { recursive: true, force: true });
  }

  #env(): string[] {
    return ['env', '-C', this.home, `XDG_CONFIG_HOME=${this.home}/.config`];
  }
}
