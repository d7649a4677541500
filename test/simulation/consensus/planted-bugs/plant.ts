import type { Random } from '../../../../core/base/random/index.ts';
import type { Fault, FaultProfile } from '../../world/faults/index.ts';
import type { SimulationOptions } from '../index.ts';
import type { Scenario } from '../scenario.ts';

/** A plausible bug, patched into the production classes or the adapter for one test. */
export interface PlantedBug {
  name: string;
  /** Installs the bug and returns a function that removes it. */
  plant?: () => () => void;
  options?: Pick<SimulationOptions, 'openDisk' | 'admission'>;
  profile?: FaultProfile;
  scenario?: Partial<Scenario>;
  /** Faults that target the bug, replacing the profile's. */
  faults?: (random: Random) => Fault[];
  /** The first seed to try. Set for bugs that only a few seeds in a hundred reveal. */
  firstSeed?: number;
}

export function replace<T extends object, K extends keyof T>(
  prototype: T,
  name: K,
  make: (right: T[K]) => T[K],
): () => void {
  const right = prototype[name];
  prototype[name] = make(right);
  return () => {
    prototype[name] = right;
  };
}

export function replaceGetter<T extends object>(prototype: T, name: keyof T, get: () => unknown): () => void {
  const right = Object.getOwnPropertyDescriptor(prototype, name) as PropertyDescriptor;
  Object.defineProperty(prototype, name, { ...right, get });
  return () => Object.defineProperty(prototype, name, right);
}
