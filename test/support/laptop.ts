import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { serial } from '../../core/base/structures/serial.ts';
import { TestCommand } from './in-process/command.ts';
import { ENTRY, run } from './mesh.ts';
import { withSnapshot } from './startup-snapshot.ts';

/** In-process commands run one at a time, since the working directory and the environment belong to the whole process. */
const inTurn = serial();

/** Runs commands in an empty folder with its own saved logins. A command line is split at spaces. */
export class Laptop {
  readonly folder = mkdtempSync(join(tmpdir(), 'lattice-laptop-'));
  readonly #env = { ...process.env, XDG_CONFIG_HOME: join(this.folder, 'config') };
  readonly #running = new Map<ChildProcess, Promise<unknown>>();
  readonly #inProcess: boolean;

  /** With `inProcess`, `run` starts no process. Such commands run one at a time, and share the test's trusted CAs and loaded keys. */
  constructor({ inProcess = false } = {}) {
    this.#inProcess = inProcess;
  }

  run(line: string, { input, env }: { input?: string; env?: Record<string, string> } = {}): ReturnType<typeof run> {
    if (this.#inProcess) return inTurn(() => this.#runHere(line, input, env));
    return run(process.execPath, [ENTRY, ...line.split(' ')], input, {
      cwd: this.folder,
      env: { ...this.#env, ...env },
    });
  }

  async #runHere(line: string, input?: string, env?: Record<string, string>): ReturnType<typeof run> {
    const before = { cwd: process.cwd(), env: process.env };
    process.chdir(this.folder);
    process.env = { ...this.#env, ...env };
    try {
      return await new TestCommand(line.split(' '), input).ended;
    } finally {
      process.chdir(before.cwd);
      process.env = before.env;
    }
  }

  /** The standard output of a command that must succeed. */
  async output(line: string): Promise<string> {
    const { code, stdout, stderr } = await this.run(line);
    if (code !== 0) throw new Error(`lattice ${line} exited with ${code}: ${stdout}${stderr}`);
    return stdout;
  }

  async json(line: string) {
    return JSON.parse(await this.output(`${line} --json`));
  }

  /** Starts a long-running command, and resolves once its standard output matches. */
  start(line: string, ready: RegExp): Promise<{ stdout: string; output(): string; kill(): Promise<unknown> }> {
    const child = spawn(process.execPath, [ENTRY, ...line.split(' ')], {
      cwd: this.folder,
      env: withSnapshot(this.#env),
    });
    const closed = once(child, 'close');
    this.#running.set(child, closed);
    const kill = (): Promise<unknown> => {
      child.kill('SIGKILL');
      return closed;
    };
    let [stdout, stderr] = ['', ''];
    return new Promise((resolve, reject) => {
      child.stderr.on('data', (chunk) => {
        stderr += chunk;
      });
      child.stdout.on('data', (chunk) => {
        stdout += chunk;
        if (ready.test(stdout)) resolve({ stdout, output: () => stdout, kill });
      });
      void closed.then(() => reject(new Error(`lattice ${line} ended: ${stdout}${stderr}`)));
    });
  }

  async destroy(): Promise<void> {
    for (const child of this.#running.keys()) child.kill('SIGKILL');
    await Promise.all(this.#running.values());
    rmSync(this.folder, { recursive: true, force: true });
  }
}
