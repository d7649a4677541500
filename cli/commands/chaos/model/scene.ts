import { setTimeout as sleep } from 'node:timers/promises';
import { codeOf, messageOf } from '../../../../core/base/errors/index.ts';
import type { Random } from '../../../../core/base/random/index.ts';
import type { Ack } from '../plan.ts';
import type { Devices } from './devices.ts';
import type { Model } from './model.ts';
import type { Nodes } from './nodes.ts';

const WAIT_MS = { traced: 40_000, max: 180_000 };

/** The state that the user's actions, the faults and the comparisons share. */
export interface Scene {
  model: Model;
  nodes: Nodes;
  devices: Devices;
  ack: Ack;
  /** No random draw depends on timing, so the same seed repeats the same steps. */
  random: Random;
  trace(text: string): void;
  /** A name that has not been used yet. */
  newName(prefix: string): string;
}

export const pick = <T>({ random }: Scene, items: readonly T[]): T => items[random.below(items.length)] as T;

/** Repeats a check until it passes, less and less often, so as not to slow a busy site. Throws its last failure. */
export async function until<T>({ trace }: Scene, check: () => T | Promise<T>, maxMs = WAIT_MS.max): Promise<T> {
  for (let startMs = performance.now(), isTraced = false; ;) {
    try {
      return await check();
    } catch (error) {
      const waitedMs = performance.now() - startMs;
      if (waitedMs > maxMs) throw error;
      if (waitedMs > WAIT_MS.traced && !isTraced) trace(`  still waiting: ${messageOf(error)}`);
      isTraced = waitedMs > WAIT_MS.traced;
      await sleep(Math.min(500 + waitedMs / 4, 5_000));
    }
  }
}

/**
 * Repeats a request until it succeeds. `alreadyDone` matches the error for repeating a completed request, such as NOT_FOUND after a rename.
 * If that error follows a different one, the earlier attempt is assumed to have taken effect, and the result is undefined.
 */
export function retry<T>(scene: Scene, request: () => Promise<T>, alreadyDone?: RegExp): Promise<T | undefined> {
  let previous: string | undefined;
  const failed = (error: unknown): undefined => {
    const reason = `${codeOf(error)} ${messageOf(error)}`;
    if (previous !== undefined && !alreadyDone?.test(previous) && alreadyDone?.test(reason)) return;
    if (reason !== previous) scene.trace(`  retrying after ${reason}`);
    previous = reason;
    throw error;
  };
  return until(scene, () => request().catch(failed));
}
