import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFile, writeFile } from 'node:fs/promises';
import { connect as connectSocket } from 'node:net';
import { join } from 'node:path';
import { eventually } from '../../support/eventually.ts';
import { freePort } from '../../support/free-port.ts';
import { cleanup } from '../support/harness.ts';
import { newFolder } from '../support/store.ts';

/** Debian's Mosquitto on a free port. Sessions and retained messages survive a graceful restart. */
export class Mosquitto {
  readonly port: number;
  readonly #configFile: string;
  #child: ChildProcess | undefined;

  private constructor(port: number, configFile: string) {
    this.port = port;
    this.#configFile = configFile;
  }

  /** Starts Mosquitto with extra configuration lines, and stops it when the test ends. */
  static async start(lines: readonly string[] = ['allow_anonymous true']): Promise<Mosquitto> {
    const folder = await newFolder();
    const port = await freePort();
    const configFile = join(folder, 'mosquitto.conf');
    const own = [
      `listener ${port} 127.0.0.1`,
      'user root',
      'persistence true',
      `persistence_location ${folder}/`,
      'max_queued_messages 0',
      'log_type none',
    ];
    await writeFile(configFile, `${[...own, ...lines].join('\n')}\n`);
    const mosquitto = new Mosquitto(port, configFile);
    cleanup(() => mosquitto.stop());
    await mosquitto.run();
    return mosquitto;
  }

  get url(): string {
    return `mqtt://127.0.0.1:${this.port}`;
  }

  /** Adds configuration lines, which take effect at the next start. */
  configure(lines: readonly string[]): Promise<void> {
    return appendFile(this.#configFile, `${lines.join('\n')}\n`);
  }

  /** Starts or restarts Mosquitto on the same data. */
  async run(): Promise<void> {
    const environment = { ...process.env, PATH: `${process.env['PATH'] ?? ''}:/usr/local/sbin:/usr/sbin` };
    this.#child = spawn('mosquitto', ['-c', this.#configFile], { stdio: 'ignore', env: environment });
    await eventually(() => answers(this.port));
  }

  /** Stops Mosquitto gracefully, so that it persists all acknowledged messages. */
  async stop(): Promise<void> {
    const child = this.#child;
    this.#child = undefined;
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return;
    const exited = once(child, 'exit');
    child.kill('SIGTERM');
    await exited;
  }
}

async function answers(port: number): Promise<void> {
  const socket = connectSocket(port, '127.0.0.1');
  try {
    await once(socket, 'connect');
  } finally {
    socket.destroy();
  }
}
