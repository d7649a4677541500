import type { Part } from '../fleet.ts';
import type { Scenario } from '../scenario.ts';

/** One worker's scenario, with the fleet-wide limits divided among the workers. */
export function shareOf(scenario: Scenario, { index, of }: Part): Scenario {
  const { stop, connectConcurrencyMax, phases } = scenario;
  const { afterReadings } = stop;
  return {
    ...scenario,
    connectConcurrencyMax: Math.max(1, Math.floor(connectConcurrencyMax / of)),
    // Divides `afterReadings` among the workers; the first workers take the remainder.
    stop:
      afterReadings === undefined
        ? stop
        : { ...stop, afterReadings: Math.floor((afterReadings + of - 1 - index) / of) },
    phases: phases.map((phase) => {
      const bytesPerSecondMax = phase.network?.bytesPerSecondMax;
      if (phase.network === undefined || bytesPerSecondMax === undefined) return phase;
      return { ...phase, network: { ...phase.network, bytesPerSecondMax: bytesPerSecondMax / of } };
    }),
  };
}
