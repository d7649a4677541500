import { setFlagsFromString } from 'node:v8';
import { type Clock, repeat, type Timer } from '../../core/time/index.ts';

const CHECK_INTERVAL_MS = 1_000;
/** The share of a check interval in which the event loop had work. */
const BUSY_SHARE_MIN = 0.3;

export interface YoungGenerationPorts {
  clock: Clock;
  /** The event loop's total working time. */
  activeMs?: () => number;
  setFlag?: (flag: string) => void;
}

/**
 * Lets V8's young generation grow only while the node is busy. V8 would grow it whenever enough objects have survived, as at
 * startup; it shrinks it by itself once little is allocated. bin/launcher/small-memory.js sets the range and stops growth at first.
 */
export function growYoungGenerationWhenBusy(ports: YoungGenerationPorts): Timer {
  const { clock, activeMs = () => performance.eventLoopUtilization().active, setFlag = setFlagsFromString } = ports;
  let last = { atMs: clock.monotonicMs(), activeMs: activeMs(), isBusy: false };
  return repeat(clock, CHECK_INTERVAL_MS, () => {
    const now = { atMs: clock.monotonicMs(), activeMs: activeMs() };
    const isBusy = now.activeMs - last.activeMs >= BUSY_SHARE_MIN * (now.atMs - last.atMs);
    if (isBusy !== last.isBusy) setFlag(`--semi-space-growth-factor=${isBusy ? 2 : 1}`);
    last = { ...now, isBusy };
  });
}
