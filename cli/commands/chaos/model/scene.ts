import { codeOf, messageOf } from '../../../../core/errors/index.ts';
import type { Random } from '../../../../core/random/index.ts';
import { eventually } from '../../../clients/eventually.ts';
import { RECOVERY_TIMEOUT_MS } from '../operations.ts';
import type { Ack } from '../plan.ts';
import type { Devices } from './devices.ts';
import type { Model } from './model.ts';
import type { Nodes } from './nodes.ts';

/** The state that the user's actions, the faults and the comparisons share. */
export interface Scene {
  model: Model;
  nodes: Nodes;
  devices: Devices;
  ack: Ack;
  /** No draw depends on timing, so that a seed repeats the steps. */
  random: Random;
  trace(text: string): void;
  /** A name that has not been used yet. */
  newName(prefix: string): string;
}

export const pick = <T>({ random }: Scene, items: readonly T[]): T => items[random.below(items.length)] as T;

/** Repeats a request until it succeeds. If a repetition fails with `alreadyDone`, an attempt whose response was lost took effect. */
export function retry<T>({ trace }: Scene, request: () => Promise<T>, alreadyDone?: RegExp): Promise<T | undefined> {
  let previous: string | undefined;
  const failed = (error: unknown): undefined => {
    const reason = `${codeOf(error)} ${messageOf(error)}`;
    if (previous !== undefined && !alreadyDone?.test(previous) && alreadyDone?.test(reason)) return;
    if (reason !== previous) trace(`  retrying after ${reason}`);
    previous = reason;
    throw error;
  };
  return eventually(() => request().catch(failed), 2 * RECOVERY_TIMEOUT_MS, 1_000);
}
