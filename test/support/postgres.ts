import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { chmodSync, chownSync, globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import pg from 'pg';
import { endProcess } from '../store/servers.ts';
import { eventually } from './eventually.ts';
import { freePort } from './free-port.ts';

export const POSTGRES = '/usr/lib/postgresql';
export const PASSWORD = 'p@ss/w0rd#secret';
/** PostgreSQL refuses to run as root. */
const NOBODY = 65_534;

/** Debian's PostgreSQL, or the one in LATTICE_POSTGRES_BIN. Its superuser is `admin`; TCP connections need a password. */
export class TestPostgres {
  readonly bin = process.env['LATTICE_POSTGRES_BIN'] ?? (globSync(`${POSTGRES}/*/bin`).sort().at(-1) as string);
  readonly folder: string;
  port = 0;
  readonly #account = process.getuid?.() === 0 ? { uid: NOBODY, gid: NOBODY } : undefined;
  #child: ChildProcess | undefined;

  constructor(parent = tmpdir()) {
    this.folder = mkdtempSync(join(parent, 'lattice-postgres-'));
  }

  /** Creates the cluster and starts it. `settings` are lines of postgresql.conf. */
  async create(...settings: string[]): Promise<this> {
    this.port = await freePort();
    if (this.#account) chownSync(this.folder, NOBODY, NOBODY);
    const options = '-U admin -E UTF8 --no-locale --no-sync --auth-local=trust --auth-host=scram-sha-256'.split(' ');
    execFileSync(join(this.bin, 'initdb'), ['-D', this.folder, ...options], {
      ...this.#account,
      cwd: '/',
      stdio: 'pipe',
    });
    const listen = [
      `port = ${this.port}`,
      "listen_addresses = '127.0.0.1'",
      `unix_socket_directories = '${this.folder}'`,
    ];
    // After a crash, the default syncs every file of the cluster one by one.
    this.put('postgresql.conf', [...listen, 'recovery_init_sync_method = syncfs', ...settings].join('\n'));
    await this.start();
    return this;
  }

  /** Writes a file of the server's. */
  put(name: string, text: string | Buffer): void {
    writeFileSync(join(this.folder, name), text);
    chmodSync(join(this.folder, name), 0o600);
    if (this.#account) chownSync(join(this.folder, name), NOBODY, NOBODY);
  }

  async start(): Promise<void> {
    await eventually(async () => {
      // A start fails while a process of the killed server is still exiting.
      if (this.#child === undefined || this.#child.exitCode !== null)
        this.#child = spawn(join(this.bin, 'postgres'), ['-D', this.folder], {
          ...this.#account,
          cwd: '/',
          stdio: 'ignore',
        });
      await this.sql('postgres', 'SELECT 1');
    }, 60_000);
  }

  /** The server's processes, the postmaster first. */
  pids(): number[] {
    const pid = this.#child?.pid;
    const children = pid && readFileSync(`/proc/${pid}/task/${pid}/children`, 'latin1');
    return pid ? [pid, ...String(children).split(' ').filter(Boolean).map(Number)] : [];
  }

  /** SIGKILL for every process, so that none gets to write its buffers. */
  async kill(): Promise<void> {
    if (this.#child === undefined) return;
    this.#child.kill('SIGSTOP');
    for (const pid of this.pids().slice(1)) process.kill(pid, 'SIGKILL');
    await endProcess(this.#child);
    this.#child = undefined;
  }

  async destroy(): Promise<void> {
    if (this.#child) await endProcess(this.#child, 'SIGQUIT');
    rmSync(this.folder, { recursive: true, force: true });
  }

  /** Runs SQL as the superuser. */
  async sql<Row = Record<string, unknown>>(database: string, text: string): Promise<Row[]> {
    const client = new pg.Client({ host: this.folder, port: this.port, user: 'admin', database });
    client.on('error', () => {});
    await client.connect();
    return (await client.query(text).finally(() => client.end())).rows;
  }

  /** Creates a role and a database of that name which it owns, and returns their URL. */
  async database(name: string, options = ''): Promise<string> {
    await this.sql('postgres', `CREATE ROLE ${name} LOGIN PASSWORD '${PASSWORD}'`);
    await this.sql('postgres', `CREATE DATABASE ${name} OWNER ${name} ${options}`);
    return this.url(name, name);
  }

  url(role: string, database: string, password = PASSWORD): string {
    return `postgres://${role}:${encodeURIComponent(password)}@127.0.0.1:${this.port}/${database}`;
  }
}
