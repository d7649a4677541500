/* The types of `lattice-mesh/testing`. Like api.d.ts, this file is shipped as it is. */
import type { Login } from './api.d.ts';

export interface SiteOptions {
  /** The site's name, as in its topics. Default: `home`. */
  name?: string | undefined;
  /** The first of ten consecutive ports. Default: any that are free. */
  portBase?: number | undefined;
}

/** The options that `connect` needs. */
export interface DeviceLogin extends Login {
  url: string;
  username: string;
  password: string;
  site: string;
  device: string;
  topic: string;
  /** Inside the site's temporary folder. */
  dataDir: string;
}

export interface TestSite {
  readonly name: string;
  readonly dataDir: string;
  /** A link that logs in to the console, for an hour. `json('credentials')` has a new one. */
  readonly consoleUrl: string;
  /** The operator's login, for `subscribe` and `history`. */
  readonly login: Readonly<{ url: string; wsUrl: string; apiUrl: string; username: string; password: string }>;
  /** Runs `lattice device add`. */
  addDevice(name: string): Promise<DeviceLogin>;
  /**
   * Runs a `lattice` command against this site, in the current folder and without a shell: `run('device', 'list')`.
   * Unless it exits with 0, rejects with an Error that also has `exitCode`, `stdout` and `stderr`.
   */
  run(...args: string[]): Promise<{ stdout: string; stderr: string }>;
  /** Like `run`, but adds `--json` and parses the output. */
  json<Result = unknown>(...args: string[]): Promise<Result>;
  /** Stops the site and its running commands, and deletes its data. Close devices and subscriptions first. Idempotent. */
  stop(): Promise<void>;
}

/**
 * Starts an empty site on loopback, as `lattice serve` in a child process with a temporary data folder. It ends with this process at the
 * latest. Rejects as `TestSite.run` does.
 */
export declare function startSite(options?: SiteOptions): Promise<TestSite>;
