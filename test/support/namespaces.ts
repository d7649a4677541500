import { type ChildProcessWithoutNullStreams, execFileSync, spawn, spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { eventually } from './eventually.ts';
import { PEER_PATH } from './peers.ts';
import { withSnapshot } from './startup-snapshot.ts';

const env = { ...process.env, PATH: PEER_PATH };
const uniqueName = (): string => `lattice-${randomBytes(4).toString('hex')}`;

/** Whether this user can create network namespaces; that takes root and iproute2. */
export function canCreateNamespaces(): boolean {
  const name = uniqueName();
  return ['add', 'delete'].every((verb) => spawnSync('ip', ['netns', verb, name], { env }).status === 0);
}

/** A program in a namespace, and its output so far. */
export class NamespaceProcess {
  stdout = '';
  stderr = '';
  /** Undefined while it runs. */
  code: number | null | undefined;
  readonly ended: Promise<this>;
  readonly #child: ChildProcessWithoutNullStreams;

  constructor(namespace: string, command: readonly string[]) {
    const runsNode = command.some((word) => word.includes(process.execPath));
    this.#child = spawn('ip', ['netns', 'exec', namespace, ...command], { env: runsNode ? withSnapshot(env) : env });
    for (const stream of ['stdout', 'stderr'] as const) {
      this.#child[stream].setEncoding('utf8').on('data', (text) => {
        this[stream] += text;
      });
    }
    this.ended = once(this.#child, 'close').then(([code]) => Object.assign(this, { code }));
  }

  /** Rejects if the program exits without printing the text. */
  async printed(text: string): Promise<void> {
    while (!this.stdout.includes(text)) {
      if (this.code !== undefined) throw new Error(`Exited with ${this.code}: ${this.stdout}${this.stderr}`);
      await Promise.race([once(this.#child.stdout, 'data'), this.ended]);
    }
  }

  signal(signal: NodeJS.Signals): void {
    this.#child.kill(signal);
  }

  stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<this> {
    this.#child.kill(signal);
    return this.ended;
  }
}

/** A network namespace that stands for one machine. It has no link to the host's network. */
export class Namespace {
  readonly name = uniqueName();
  readonly #processes: NamespaceProcess[] = [];

  constructor() {
    execFileSync('ip', ['netns', 'add', this.name], { env });
    this.ip('link set lo up');
  }

  ip(command: string): string {
    return execFileSync('ip', ['-n', this.name, ...command.split(' ')], { env, encoding: 'utf8' });
  }

  /** Joins two namespaces with a veth pair. Addresses include their prefix length. */
  async link(device: string, own: readonly string[], peer: Namespace, theirs: readonly string[]): Promise<void> {
    this.ip(`link add name ${device} type veth peer name ${device} netns ${peer.name}`);
    this.#configure(device, own);
    peer.#configure(device, theirs);
    await eventually(() => {
      if (!this.ip(`link show ${device}`).includes('state UP')) throw new Error(`${device} is down.`);
    });
  }

  start(...command: string[]): NamespaceProcess {
    const started = new NamespaceProcess(this.name, command);
    this.#processes.push(started);
    return started;
  }

  /** Resolves with the program's standard output; rejects unless it exits with 0. */
  async run(...command: string[]): Promise<string> {
    const { code, stdout, stderr } = await this.start(...command).ended;
    if (code !== 0) throw new Error(`${command.join(' ')} exited with ${code}: ${stdout}${stderr}`);
    return stdout;
  }

  async destroy(): Promise<void> {
    await Promise.all(this.#processes.map((each) => each.stop()));
    execFileSync('ip', ['netns', 'delete', this.name], { env });
  }

  #configure(device: string, addresses: readonly string[]): void {
    for (const address of addresses)
      this.ip(`address add ${address} dev ${device}${address.includes(':') ? ' nodad' : ''}`);
    this.ip(`link set ${device} up`);
  }
}
