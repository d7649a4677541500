import type { z } from 'zod';
import { LatticeError } from '../../base/errors/index.ts';
import type { DeviceCommand } from '../../protocol/index.ts';

/** A remotely callable device method. */
export interface Method {
  /** A method with side effects is recorded before it starts, and never starts twice. */
  hasEffect: boolean;
  /** False if the reply is not recorded, so that polling writes nothing to disk. A retry then runs the method again. */
  isRecorded?: boolean;
  /** Validates the arguments and returns the action, which resolves with JSON. Throws DEVICE_ARGUMENTS_INVALID. */
  prepare(params: Record<string, unknown>, call: DeviceCommand): () => Promise<unknown>;
  /** Runs after the reply is sent, for actions such as a reboot. */
  afterwards?: () => Promise<void>;
}

export function method<Params extends z.ZodType>(
  params: Params,
  run: (params: z.output<Params>, call: DeviceCommand) => unknown,
  options: Partial<Pick<Method, 'hasEffect' | 'isRecorded' | 'afterwards'>> = {},
): Method {
  return {
    hasEffect: false,
    ...options,
    prepare(given, call) {
      const { data, error } = params.safeParse(given);
      if (error === undefined) return async () => run(data as z.output<Params>, call);
      const faults = error.issues.map(
        ({ path, message }) => `${path.map(String).join('.') || 'arguments'}: ${message}`,
      );
      throw new LatticeError('DEVICE_ARGUMENTS_INVALID', `${faults.join('; ')}.`);
    },
  };
}
