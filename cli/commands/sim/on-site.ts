import { SETTINGS } from '../../../core/operations/settings.ts';
import { type RunSimOptions, runSim, type Scenario } from '../../../device-sim/index.ts';
import { callSite } from '../../clients/gateway-api.ts';
import { withReservations } from './reservations.ts';
import { type FitOptions, fitToSite, printRemovalHint } from './site-devices.ts';

const SETTINGS_TIMEOUT_MS = 3_000;

/** Runs a fleet on the data folder's own site: in its time zone, and under names that are free there. */
export async function runOnSite(options: FitOptions, run: RunSimOptions): Promise<number> {
  const { data, demo, cleanUp } = options;
  const timeZone = await siteTimeZone(data).catch((error: unknown) => {
    // A fleet also runs while the gateways are down, but only they know which devices were there before it.
    if (cleanUp) throw error;
    return undefined;
  });
  const writeHistory: RunSimOptions['writeHistory'] = async (...history) =>
    (await import('./history.ts')).writeHistory(data, ...history);
  return withReservations(data, async (reserve) => {
    let fitted: Scenario | undefined;
    const prepare = async (given: Scenario): Promise<Scenario> => {
      fitted = await fitToSite(options, reserve, (await run.prepare?.(given)) ?? given);
      return fitted;
    };
    try {
      const code = await runSim({ ...run, timeZone, prepare, writeHistory });
      if (!demo && !cleanUp) printRemovalHint(data);
      return code;
    } finally {
      // The names are still reserved, so no other simulator has taken them.
      if (cleanUp && fitted) await (await import('./clean-up.ts')).removeFleets(data, fitted.fleets);
    }
  });
}

async function siteTimeZone(data: string): Promise<string> {
  const call = { query: { local: 'true' }, timeoutMs: SETTINGS_TIMEOUT_MS } as const;
  return (await callSite({ data }, SETTINGS.get, call)).settings.timeZone;
}
