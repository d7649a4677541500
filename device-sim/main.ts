import { runDry } from './run/dry.ts';
import { runLive } from './run/live.ts';
import { type RunSimOptions, scenarioOf } from './run/options.ts';

/**
 * Runs a fleet until its stop condition, a signal or the parent's exit. Exit codes: 0 if every reading arrived within the
 * budgets, 1 if not or if there was none, 3 if no device ever connected. Throws CONFIG_UNREADABLE, SCENARIO_INVALID, or AUTH_FAILED if the credentials
 * never worked.
 */
export async function runSim(options: RunSimOptions = {}): Promise<number> {
  const given = await scenarioOf(options);
  const scenario = (await options.prepare?.(given)) ?? given;
  return options.dryRun ? runDry(scenario, options) : runLive(scenario, options);
}
