import type { Clock } from '../../core/base/time/index.ts';
import type { MetricValue } from '../../core/protocol/index.ts';
import type { Dialect } from './dialects.ts';
import type { Firmware } from './firmware.ts';

type Generated = Record<string, MetricValue>;

/** No metric has this name. */
const RELAY = '$relay';
const LOAD = ['power', 'current'];

/**
 * Gives a generated or replayed device a relay, which its dialect's commands switch. It starts on, and cuts the load while it is off.
 * A plug reports its relay from the start, and any other device once it has been switched.
 */
export function withRelay(
  dialect: Dialect,
  device: { id: string; isPlug: boolean; generator: (elapsedMs: number) => Generated },
  agenda: Pick<Clock, 'setTimer'> & { report(): void },
): { firmware: Firmware; generator: (elapsedMs: number, isExtra?: boolean) => Generated } {
  let isOn: boolean | undefined = device.isPlug || undefined;
  let last: Generated | undefined;
  return {
    firmware: dialect.firmware(device.id, {
      switches: new Map([[RELAY, isOn]]),
      setSwitch(_name, state, onDone) {
        isOn = state;
        onDone();
      },
      setTimer: (delayMs, callback) => agenda.setTimer(delayMs, callback),
      report: () => agenda.report(),
    }),
    generator(elapsedMs, isExtra) {
      // An extra reading repeats the last values, so that commands do not change the sequence that the seed gives.
      if (!isExtra || last === undefined) last = device.generator(elapsedMs);
      const values = { ...last };
      if (isOn !== undefined) values[RELAY] = isOn;
      for (const name of isOn === false ? LOAD : []) if (name in values) values[name] = 0;
      return values;
    },
  };
}
