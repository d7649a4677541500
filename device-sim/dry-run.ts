import { setImmediate } from 'node:timers/promises';
import { seededRandom } from '../core/base/random/index.ts';
import { failureOf } from '../core/device/definition/index.ts';
import { meshTopic } from '../core/protocol/index.ts';
import { aheadMs, type Stamp } from './clock/index.ts';
import { DueQueue } from './due-queue.ts';
import type { FaultNote } from './faults/index.ts';
import { type DevicePlan, planDevices } from './plan.ts';
import { bootId, ReadingStream } from './reading-stream.ts';
import { endS, type Scenario } from './scenario.ts';
import { type Truth, truthOfClocks, truthOfFault } from './truth/index.ts';

export interface DryReading {
  topic: string;
  payload: string;
  /** Set for a binary payload. */
  encoding?: 'base64';
}

interface DryRunOptions {
  startWallMs?: number;
  /** Begins this much earlier, without faults. */
  historyMs?: number | undefined;
  onTruth?: (truth: Truth) => void;
}

/** 2026-01-01: a fixed default start, so that two runs are byte-identical. */
const START_WALL_MS = 1_767_225_600_000;
/** A run without an end time gives up after this many reads in a row at which a model has sent nothing. */
const SILENT_READS_MAX = 1_000_000;

/**
 * Yields a scenario's readings in order, in virtual time and without a network. Everything, including boot ids, derives from the
 * seed. Runs forever without a stop condition.
 */
export async function* dryRun(
  scenario: Scenario & { seed: string | number },
  { startWallMs = START_WALL_MS, historyMs = 0, onTruth = () => {} }: DryRunOptions = {},
): AsyncGenerator<DryReading> {
  const random = seededRandom(scenario.seed);
  let failure: Error | undefined;
  const onFailure = (error: Error): void => {
    failure ??= error;
  };
  const plans = await planDevices(scenario, random, { startWallMs: startWallMs - historyMs, onFailure });
  const queue = new DueQueue(
    plans.map((plan) => {
      const onFault = (note: FaultNote): void => onTruth(truthOfFault(scenario.site, plan.id, note, startWallMs));
      const stream = new ReadingStream(plan, bootId(random.fork(`boot/${plan.id}`)), onFault);
      stream.goLive(historyMs);
      return { plan, stream, topic: plan.firmware?.topics.state ?? meshTopic(scenario.site, plan.id, 'state') };
    }),
  );
  for (const truth of truthOfClocks(scenario.site, plans, startWallMs)) onTruth(truth);
  // Devices that sync to the mesh are assumed to have the exact time.
  const stampOf = ({ clockFault }: DevicePlan, dueMs: number): Stamp => {
    const tsMs = startWallMs + dueMs;
    if (clockFault === undefined || scenario.time === 'mesh' || dueMs < 0) return { tsMs, timeQuality: 'sync' };
    return { tsMs: tsMs + aheadMs(clockFault, dueMs), timeQuality: 'est' };
  };
  const endMs = endS(scenario) * 1_000;
  const readingsMax = scenario.stop.afterReadings ?? Number.POSITIVE_INFINITY;
  try {
    for (let made = 0, silent = 0; made < readingsMax;) {
      const { stream, topic, plan } = queue.first;
      const dueMs = stream.nextDueMs - historyMs;
      // The due time is infinite once every device is dead.
      if (dueMs > endMs || dueMs === Number.POSITIVE_INFINITY) return;
      // A timer may switch asynchronously, and must finish before the time moves on.
      const values = await (stream.read() ?? setImmediate(undefined));
      if (failure !== undefined) throw failure;
      if (plan.model && endMs === Number.POSITIVE_INFINITY && ++silent > SILENT_READS_MAX)
        throw failureOf('read() keeps returning no values. Limit the run with --duration-s', plan.id, undefined);
      for (const { payload, copies } of stream.take(values, stampOf(plan, dueMs))) {
        const binary =
          typeof payload !== 'string' &&
          ({ payload: Buffer.from(payload).toString('base64'), encoding: 'base64' } as const);
        for (let copy = 0; copy < copies; copy++) yield { topic, ...(binary || { payload: payload as string }) };
        [made, silent] = [made + 1, 0];
      }
      queue.settleFirst();
    }
  } finally {
    for (const { model } of plans) await model?.running.stop();
  }
}
