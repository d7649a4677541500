import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { getEnvironmentData } from 'node:worker_threads';
import { LatticeError } from '../../base/errors/index.ts';

/** A data folder with this file holds a trial copy: a restored backup that must not affect the real site. See server/trial-sandbox.ts. */
export const TRIAL_FILE = 'TRIAL-COPY.txt';
export const TRIAL_NOTICE =
  'This is a trial copy. It takes no readings, switches nothing and notifies nobody. For a real site, restore the backup again on a new installation.';

export interface Trial {
  dataDir: string;
  /** The copy's own listeners, as host:port. */
  addresses: string[];
  consolePort?: number;
  /** The ports of its other HTTP APIs. */
  apiPorts: number[];
}

/** The key of the `Trial` in the environment data, which worker threads inherit. */
export const TRIAL_KEY = 'lattice trial';
export const runningTrial = () => getEnvironmentData(TRIAL_KEY) as Trial | undefined;
export const isTrialFolder = (dataDir: string): boolean => existsSync(join(dataDir, TRIAL_FILE));
export const trialRefusal = (action: string): LatticeError =>
  new LatticeError('TRIAL_COPY', `A trial copy does not ${action}.`);
