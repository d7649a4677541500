import type { z } from 'zod';
import { LatticeError } from '../../errors/index.ts';

/** Something that a device can be asked to do. */
export interface Method {
  /** Whether it changes something. Then it is noted before it is begun, and never begun twice. */
  hasEffect: boolean;
  /** What is to be done with these arguments; it resolves with JSON. Throws DEVICE_ARGUMENTS_INVALID. */
  prepare(params: Record<string, unknown>): () => Promise<unknown>;
  /** Done when the answer is out, since it ends the device. */
  afterwards?: () => Promise<void>;
}

/** A method that takes what fits the schema. */
export function method<Params extends z.ZodType>(
  params: Params,
  run: (params: z.output<Params>) => unknown,
  options: Partial<Pick<Method, 'hasEffect' | 'afterwards'>> = {},
): Method {
  return {
    hasEffect: false,
    ...options,
    prepare(given) {
      const { data, error } = params.safeParse(given);
      if (error === undefined) return async () => run(data as z.output<Params>);
      const faults = error.issues.map(
        ({ path, message }) => `${path.map(String).join('.') || 'arguments'}: ${message}`,
      );
      throw new LatticeError('DEVICE_ARGUMENTS_INVALID', `${faults.join('; ')}.`);
    },
  };
}
