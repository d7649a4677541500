import type { HistoryBatch } from '../history.ts';
import { isModelFile } from '../model/file.ts';
import type { ImitatedMessage } from '../model/index.ts';
import { csvScenario, isCsvFile } from '../replay/csv-scenario.ts';
import { loadScenario, parseScenario, type Scenario } from '../scenario.ts';

export interface RunSimOptions {
  /** A scenario, a device module, or a CSV file to replay. Other options override the file. Without a file, `devices` simulated devices run. */
  scenarioFile?: string | undefined;
  brokers?: string[] | undefined;
  site?: string | undefined;
  /** One account for all devices. With `siteKey` instead, each device has its own. */
  username?: string | undefined;
  password?: string | undefined;
  siteKey?: string | undefined;
  dialectLogin?: Scenario['dialectLogin'];
  releaseKey?: string | undefined;
  /** The site's time zone, for a scenario that names none. Default: this machine's, and UTC in a dry run. */
  timeZone?: string | undefined;
  seed?: string | number | undefined;
  durationS?: number | undefined;
  /** Stops after this many readings across the fleet. */
  readings?: number | undefined;
  /** Size of the first simulated fleet; 0 omits it. Default without a file: 20. */
  devices?: number | undefined;
  /** Applies to every simulated fleet. */
  intervalMs?: number | undefined;
  /** Applies to every replay fleet. */
  speed?: number | undefined;
  /** First simulates this much of the past, and passes it to `writeHistory`. A dry run prints it instead. */
  historyMs?: number | undefined;
  writeHistory?: ((batches: AsyncIterable<HistoryBatch>, readings: number) => Promise<void>) | undefined;
  /** Receives the first reading of each fleet whose module imitates a firmware. */
  onImitation?: ((first: ImitatedMessage) => void) | undefined;
  dryRun?: boolean | undefined;
  /** With dryRun: prints only the output's SHA-256. */
  hash?: boolean | undefined;
  /** Compares what a subscriber receives with what was sent. */
  check?: boolean | undefined;
  /** NDJSON output file for injected faults and clock errors. */
  truth?: string | undefined;
  /** Loopback port for Prometheus metrics. */
  metricsPort?: number | undefined;
  /** Processes that share the devices. Default 1. */
  processes?: number | undefined;
  /** May change the scenario before it runs. */
  prepare?: ((scenario: Scenario) => Promise<Scenario>) | undefined;
  json?: boolean | undefined;
  caFile?: string | undefined;
  /** The CA as PEM text; `caFile` takes precedence. */
  ca?: string | undefined;
  /** PEM files of a client certificate and its key, which every connection presents. */
  certFile?: string | undefined;
  keyFile?: string | undefined;
}

const DEFAULT_DEVICES = 20;

async function baseOf(options: RunSimOptions): Promise<Scenario> {
  const { scenarioFile: file, devices = DEFAULT_DEVICES } = options;
  if (file === undefined) return parseScenario({ fleets: [{ kind: 'simulated', count: devices }] });
  if (isModelFile(file)) return parseScenario({ fleets: [{ kind: 'model', file }] });
  return isCsvFile(file) ? parseScenario(await csvScenario(file, options)) : loadScenario(file);
}

export async function scenarioOf(options: RunSimOptions): Promise<Scenario> {
  const base = await baseOf(options);
  const timeZone = options.timeZone ?? (options.dryRun ? 'UTC' : Intl.DateTimeFormat().resolvedOptions().timeZone);
  const firstSimulated = base.fleets.findIndex(({ kind }) => kind === 'simulated' || kind === 'model');
  const isOmitted = (index: number): boolean => index === firstSimulated && options.devices === 0;
  const fleets = base.fleets.map((fleet, index) =>
    fleet.kind === 'simulated' || fleet.kind === 'model'
      ? {
          ...fleet,
          ...given({ count: index === firstSimulated ? options.devices : undefined, intervalMs: options.intervalMs }),
        }
      : { ...fleet, ...given({ speed: options.speed }) },
  );
  const { username, password, siteKey } = options;
  // A site key in the options replaces the file's username and password.
  const credentials = siteKey === undefined ? given({ username, password }) : { siteKey, username, password };
  return parseScenario({
    ...given({ dialectLogin: options.dialectLogin, timeZone }),
    ...base,
    ...given({ brokers: options.brokers, site: options.site, seed: options.seed }),
    ...credentials,
    ...(base.updates &&
      options.releaseKey && { updates: { ...base.updates, keys: [...base.updates.keys, options.releaseKey] } }),
    stop: { ...base.stop, ...given({ afterS: options.durationS, afterReadings: options.readings }) },
    fleets: fleets.filter((_, index) => !isOmitted(index)),
  });
}

/** Drops undefined fields. */
function given<T extends object>(fields: T): Partial<T> {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined)) as Partial<T>;
}
