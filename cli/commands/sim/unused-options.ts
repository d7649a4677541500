import { printWarning } from '../../../core/inputs/data-files/report.ts';
import type { RunSimOptions } from '../../../device-sim/index.ts';
import { isCsvFile } from '../../../device-sim/replay/csv-scenario.ts';
import { endS, type Scenario } from '../../../device-sim/scenario.ts';

type Options = RunSimOptions & { broker?: string[]; tls?: boolean; cleanUp?: boolean };

/** Warns of each option that has no effect on this run. `--sites` has no scenario. */
export function warnOfUnusedOptions(options: Options, scenario?: Scenario, file = ''): void {
  const { speed, devices, intervalMs, hash, durationS, broker, username, password, tls, caFile, certFile } = options;
  const { keyFile, metricsPort, cleanUp, check, processes = 1 } = options;
  const warn = (reason: string, flags: Record<string, unknown>): void => {
    for (const [name, value] of Object.entries(flags)) {
      const flag = name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
      if (value !== undefined && value !== false) printWarning(`--${flag} has no effect ${reason}.`);
    }
  };
  if (scenario === undefined) {
    warn('with --sites', { noCheck: !check });
    return;
  }
  const kinds = scenario.fleets.map(({ kind }) => kind);
  const replays = kinds.filter((kind) => kind.endsWith('-replay')).length;
  if (replays === 0) warn('on generated readings, only on replayed ones; use --interval-ms', { speed });
  if (replays === kinds.length && !isCsvFile(file)) {
    warn("on a scenario's replayed fleets; set their `count`", { devices: devices || undefined });
    warn("on a scenario's replayed fleets; use --speed", { intervalMs });
  }
  if (endS(scenario) < (durationS ?? 0)) warn(`after the last phase, which ends at ${endS(scenario)} s`, { durationS });
  if (options.dryRun) {
    const connection = { broker, username, password, tls, caFile, certFile, keyFile };
    warn('in a dry run', { ...connection, metricsPort, cleanUp, noCheck: !check, processes: processes > 1 });
  } else {
    warn('without --dry-run', { hash });
    if (password !== scenario.password) warn('without --username', { password });
  }
}
