import { LatticeError } from '../core/base/errors/index.ts';
import { MEASUREMENTS, SIMULATED_BOOT, storedValues, textField, type Values } from '../core/protocol/index.ts';
import { DueQueue } from './due-queue.ts';
import type { DevicePlan } from './plan.ts';
import type { ReadingStream } from './reading-stream.ts';

/** Readings in line protocol. They have no `seq` or `tq`, so the site treats them as an import, which alerts and automations ignore. */
export interface HistoryBatch {
  text: string;
  lines: number;
  /** The fraction of the history that is done with this batch. */
  done: number;
}

export interface HistoryOptions {
  site: string;
  startWallMs: number;
  /** The present, in ms after `startWallMs`. It moves on while the history is written. */
  elapsedMs: () => number;
  /** Throws if a device's code has failed. */
  check: () => void;
}

const MARK = `,boot="${SIMULATED_BOOT}"`;
const READINGS_MAX = 100_000_000;
const BATCH_CHARACTERS = 1_000_000;
/** Further passes fill the time that the earlier ones took. Their number is limited, since a store may be slower than the fleet. */
const PASSES = 3;

/** Throws USAGE for a history that would take hours. */
export function historySize(plans: readonly Pick<DevicePlan, 'intervalMs'>[], historyMs: number): number {
  const readings = Math.round(plans.reduce((sum, { intervalMs }) => sum + historyMs / intervalMs, 0));
  if (readings <= READINGS_MAX) return readings;
  const [asked, max] = [readings, READINGS_MAX].map((each) => each.toLocaleString('en'));
  throw new LatticeError('USAGE', `This history would have ${asked} readings; the limit is ${max}.`, {
    remedy: 'Use a longer --interval-ms, fewer --devices or a shorter --history.',
  });
}

/** Runs the devices in virtual time up to the present, in order of time. */
export async function* historyOf(
  devices: readonly { plan: DevicePlan; stream: ReadingStream }[],
  { site, startWallMs, elapsedMs, check }: HistoryOptions,
): AsyncGenerator<HistoryBatch> {
  const queue = new DueQueue(devices.map(({ plan, stream }) => ({ stream, topic: plan.id, plan })));
  for (let pass = 0; pass < PASSES; pass++) {
    const endMs = elapsedMs();
    let [text, lines] = ['', 0];
    for (let dueMs = queue.first.stream.nextDueMs; dueMs < endMs; dueMs = queue.first.stream.nextDueMs) {
      const { stream, plan } = queue.first;
      const read = stream.read();
      const values = read instanceof Promise ? await read : read;
      // A timer may switch or read asynchronously, and must finish before the time moves on.
      if (values === undefined) await new Promise(setImmediate);
      queue.settleFirst();
      check();
      const tsMs = startWallMs + dueMs;
      const stored = values && storedValues(values, tsMs, plan.firmware !== undefined);
      const line = stored && historyLine(site, plan.id, tsMs, stored, plan.firmware?.storedNames);
      if (!line) continue;
      text += line;
      lines++;
      if (text.length < BATCH_CHARACTERS) continue;
      yield { text, lines, done: pass === 0 ? dueMs / endMs : 1 };
      [text, lines] = ['', 0];
    }
    if (lines > 0) yield { text, lines, done: 1 };
  }
}

/** A reading in line protocol, with a line break. Empty if it has no value. */
export function historyLine(
  site: string,
  device: string,
  tsMs: number,
  values: Values,
  names?: ReadonlyMap<string, string>,
): string {
  let fields = '';
  for (const metric in values) {
    const [name, value] = [names?.get(metric) ?? metric, values[metric]];
    if (typeof value === 'string') fields += `,${escaped(textField(name))}="${value.replace(/["\\]/g, '\\$&')}"`;
    else if (value !== null && Number.isFinite(Number(value))) fields += `,${escaped(name)}=${Number(value)}`;
  }
  return (
    fields &&
    `${MEASUREMENTS.reading},device=${device},site=${site} ${fields.slice(1)}${MARK} ${Math.round(tsMs)}000000\n`
  );
}

const escaped = (name: string): string => (/[ ,=]/.test(name) ? name.replace(/[ ,=]/g, '\\$&') : name);
