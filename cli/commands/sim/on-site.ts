import { messageOf } from '../../../core/base/errors/index.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import { printWarning } from '../../../core/inputs/data-files/report.ts';
import { SETTINGS } from '../../../core/operations/settings.ts';
import { type ImitatedMessage, type RunSimOptions, runSim, type Scenario } from '../../../device-sim/index.ts';
import { callSite } from '../../clients/gateway-api.ts';
import { withReservations } from './reservations.ts';
import { type FitOptions, fitToSite, markBeforeHistory, printRemovalHint } from './site-devices.ts';

const SETTINGS_TIMEOUT_MS = 3_000;

/** Runs a fleet on the data folder's own site: in its time zone, and under names that are free there. */
export async function runOnSite(options: FitOptions, run: RunSimOptions): Promise<number> {
  const { data, demo, cleanUp, historyMs = 0 } = options;
  const timeZone = await siteTimeZone(data).catch((error: unknown) => {
    // A fleet also runs while the gateways are down, but only they know which devices were there before it.
    if (cleanUp) throw error;
    return undefined;
  });
  return withReservations(data, async (reserve) => {
    let fitted: Scenario | undefined;
    let fittedMs = 0;
    let unfinishedFromMs: number | undefined;
    const prepare = async (given: Scenario): Promise<Scenario> => {
      fitted = await fitToSite(options, reserve, (await run.prepare?.(given)) ?? given);
      fittedMs = systemClock.wallMs();
      return fitted;
    };
    const writeHistory: RunSimOptions['writeHistory'] = async (...history) => {
      await markBeforeHistory(data, fitted as Scenario);
      // `fitToSite` found no readings of these names since then. Older ones may be those of a removed device.
      unfinishedFromMs = fittedMs - historyMs;
      await (await import('./history.ts')).writeHistory(data, ...history);
      unfinishedFromMs = undefined;
    };
    const marked: Promise<void>[] = [];
    const onImitation = (first: ImitatedMessage): void => {
      // As in `fitToSite`: with a given account, the names may be those of real devices.
      if (options.username !== undefined && !cleanUp) return;
      const mark = import('./imitation.ts').then(({ markImitation }) => markImitation(data, fitted as Scenario, first));
      marked.push(mark.catch((error) => printWarning(`the devices are not marked as simulated: ${messageOf(error)}`)));
    };
    try {
      const code = await runSim({ ...run, timeZone, prepare, writeHistory, onImitation });
      if (!demo && !cleanUp) printRemovalHint(data);
      return code;
    } finally {
      await Promise.all(marked);
      if (!cleanUp && unfinishedFromMs !== undefined) printRemovalHint(data, ' --delete-history');
      // The names are still reserved, so no other simulator has taken them.
      if (cleanUp && fitted) await (await import('./clean-up.ts')).removeFleets(data, fitted.fleets, unfinishedFromMs);
    }
  });
}

async function siteTimeZone(data: string): Promise<string> {
  const call = { query: { local: 'true' }, timeoutMs: SETTINGS_TIMEOUT_MS } as const;
  return (await callSite({ data }, SETTINGS.get, call)).settings.timeZone;
}
