import { meshTopic } from '../core/protocol/index.ts';
import { seededRandom } from '../core/random/index.ts';
import { aheadMs, type Stamp } from './clock/index.ts';
import type { FaultNote } from './faults/index.ts';
import { type DevicePlan, planDevices } from './plan.ts';
import { bootId, ReadingStream } from './reading-stream.ts';
import { endS, type Scenario } from './scenario.ts';
import { type Truth, truthOfClocks, truthOfFault } from './truth/index.ts';

export interface DryReading {
  topic: string;
  payload: string;
}

/** 2026-01-01: a fixed default start, so that two runs are byte-identical. */
const START_WALL_MS = 1_767_225_600_000;

/**
 * Yields a scenario's readings in order, in virtual time and without a network. Everything, including boot ids, derives from the
 * seed. Runs forever without a stop condition.
 */
export async function* dryRun(
  scenario: Scenario & { seed: string | number },
  { startWallMs = START_WALL_MS, onTruth = () => {} }: { startWallMs?: number; onTruth?: (truth: Truth) => void } = {},
): AsyncGenerator<DryReading> {
  const random = seededRandom(scenario.seed);
  const plans = await planDevices(scenario, random, startWallMs);
  const queue = new DueQueue(
    plans.map((plan) => {
      const onFault = (note: FaultNote): void => onTruth(truthOfFault(scenario.site, plan.id, note, startWallMs));
      const stream = new ReadingStream(plan, bootId(random.fork(`boot/${plan.id}`)), onFault);
      return { plan, stream, topic: plan.dialect?.topics(plan.id).state ?? meshTopic(scenario.site, plan.id, 'state') };
    }),
  );
  for (const truth of truthOfClocks(scenario.site, plans, startWallMs)) onTruth(truth);
  // Devices that sync to the mesh are assumed to have the exact time.
  const stampOf = ({ clockFault }: DevicePlan, dueMs: number): Stamp => {
    const tsMs = startWallMs + dueMs;
    if (clockFault === undefined || scenario.time === 'mesh') return { tsMs, timeQuality: 'sync' };
    return { tsMs: tsMs + aheadMs(clockFault, dueMs), timeQuality: 'est' };
  };
  const endMs = endS(scenario) * 1_000;
  const readingsMax = scenario.stop.afterReadings ?? Number.POSITIVE_INFINITY;
  for (let made = 0; made < readingsMax; ) {
    const { stream, topic, plan } = queue.first;
    const dueMs = stream.nextDueMs;
    // The due time is infinite once every device is dead.
    if (dueMs > endMs || dueMs === Number.POSITIVE_INFINITY) return;
    for (const { payload, copies } of stream.take(stampOf(plan, dueMs))) {
      for (let copy = 0; copy < copies; copy++) yield { topic, payload };
      made++;
    }
    queue.settleFirst();
  }
}

interface VirtualDevice {
  plan: DevicePlan;
  stream: ReadingStream;
  topic: string;
}

/** A binary heap of devices by next due time. Ties break by topic, for determinism. */
class DueQueue {
  readonly #heap: VirtualDevice[];

  constructor(devices: VirtualDevice[]) {
    this.#heap = devices;
    for (let i = (devices.length >> 1) - 1; i >= 0; i--) this.#sink(i);
  }

  get first(): VirtualDevice {
    return this.#heap[0] as VirtualDevice;
  }

  /** Call after the first device's due time has advanced. */
  settleFirst(): void {
    this.#sink(0);
  }

  #sink(from: number): void {
    let at = from;
    for (;;) {
      let least = at;
      for (const child of [2 * at + 1, 2 * at + 2]) {
        if (child < this.#heap.length && this.#isBefore(child, least)) least = child;
      }
      if (least === at) return;
      [this.#heap[at], this.#heap[least]] = [this.#heap[least] as VirtualDevice, this.#heap[at] as VirtualDevice];
      at = least;
    }
  }

  #isBefore(a: number, b: number): boolean {
    const left = this.#heap[a] as VirtualDevice;
    const right = this.#heap[b] as VirtualDevice;
    const byTime = left.stream.nextDueMs - right.stream.nextDueMs;
    return byTime < 0 || (byTime === 0 && left.topic < right.topic);
  }
}
