import { loadScenario, parseScenario, type Scenario } from '../scenario.ts';

export interface RunSimOptions {
  /** Without a file: `devices` simulated devices. What is given beside a file overrides it. */
  scenarioFile?: string | undefined;
  brokers?: string[] | undefined;
  site?: string | undefined;
  /** One account for all devices; or siteKey, and each device has its own. */
  username?: string | undefined;
  password?: string | undefined;
  siteKey?: string | undefined;
  dialectLogin?: Scenario['dialectLogin'];
  /** A further public key that simulated updates trust. */
  releaseKey?: string | undefined;
  seed?: string | number | undefined;
  /** Stops after so long. */
  durationS?: number | undefined;
  /** Stops after so many readings of the whole fleet. */
  readings?: number | undefined;
  /** Devices of the scenario's first simulated fleet; 0 leaves that fleet out. Default without a file: 20. */
  devices?: number | undefined;
  /** Of every simulated fleet. */
  intervalMs?: number | undefined;
  /** Of every replay. */
  speed?: number | undefined;
  /** Prints the readings as NDJSON in virtual time instead of sending them. */
  dryRun?: boolean | undefined;
  /** With dryRun: prints the SHA-256 of what it would print. */
  hash?: boolean | undefined;
  /** Compares what a subscriber receives with what was sent. */
  check?: boolean | undefined;
  /** File for what went wrong on purpose and how wrong clocks were, as NDJSON. */
  truth?: string | undefined;
  /** Serves metrics for Prometheus while it runs, on this machine alone. */
  metricsPort?: number | undefined;
  /** Processes that share the devices. Default 1. */
  processes?: number | undefined;
  /** Prints the summary as JSON. */
  json?: boolean | undefined;
  /** PEM file of the authority that signed the brokers' certificates. */
  caFile?: string | undefined;
  /** The same as PEM text; `caFile` wins. */
  ca?: string | undefined;
  /** PEM files of a client certificate and its key, which every connection presents. */
  certFile?: string | undefined;
  keyFile?: string | undefined;
}

const DEFAULT_DEVICES = 20;

/** The file or the default scenario, with the options over it. */
export function scenarioOf(options: RunSimOptions): Scenario {
  const base =
    options.scenarioFile === undefined
      ? parseScenario({ fleets: [{ kind: 'simulated', count: options.devices ?? DEFAULT_DEVICES }] })
      : loadScenario(options.scenarioFile);
  const firstSimulated = base.fleets.findIndex(({ kind }) => kind === 'simulated');
  const isLeftOut = (index: number): boolean => index === firstSimulated && options.devices === 0;
  const fleets = base.fleets.map((fleet, index) =>
    fleet.kind === 'simulated'
      ? {
          ...fleet,
          ...given({ count: index === firstSimulated ? options.devices : undefined, intervalMs: options.intervalMs }),
        }
      : { ...fleet, ...given({ speed: options.speed }) },
  );
  const { username, password, siteKey } = options;
  // One kind of credentials replaces the other: a file's user name must not win over a site key that was given.
  const credentials = siteKey === undefined ? given({ username, password }) : { siteKey, username, password };
  return parseScenario({
    ...given({ dialectLogin: options.dialectLogin }),
    ...base,
    ...given({ brokers: options.brokers, site: options.site, seed: options.seed }),
    ...credentials,
    ...(base.updates &&
      options.releaseKey && { updates: { ...base.updates, keys: [...base.updates.keys, options.releaseKey] } }),
    stop: { ...base.stop, ...given({ afterS: options.durationS, afterReadings: options.readings }) },
    fleets: fleets.filter((_, index) => !isLeftOut(index)),
  });
}

/** The fields that have a value. */
function given<T extends object>(fields: T): Partial<T> {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined)) as Partial<T>;
}
