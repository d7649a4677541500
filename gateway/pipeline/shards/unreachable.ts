import { type Clock, repeat, type Timer } from '../../../core/base/time/index.ts';

const CHECK_INTERVAL_MS = 500;

/** Regularly reports the gateways unreachable for `afterMs`. Time is counted in checks, so a local stall adds only one interval. */
export function watchUnreachable(
  { clock, afterMs, unreachable }: { clock: Clock; afterMs: number; unreachable: () => string[] },
  report: (gateways: string[]) => void,
): Timer {
  let downMs = new Map<string, number>();
  return repeat(clock, CHECK_INTERVAL_MS, () => {
    downMs = new Map(unreachable().map((name) => [name, (downMs.get(name) ?? 0) + CHECK_INTERVAL_MS]));
    report([...downMs].flatMap(([name, ms]) => (ms >= afterMs ? [name] : [])));
  });
}
