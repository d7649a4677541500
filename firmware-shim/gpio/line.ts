import { z } from 'zod';

const line = {
  line: z.int().min(0).max(1_023).describe('Line offset on the chip; the GPIO number on a Raspberry Pi.'),
  chip: z
    .string()
    .regex(/^[\w/-]{1,64}$/, 'must be a GPIO chip, such as gpiochip0')
    .optional()
    .describe(
      'Chip name, label, number or path, as listed by `gpiodetect`. Default: the header of a Raspberry Pi, or else gpiochip0.',
    ),
  activeLow: z.boolean().default(false).describe('Treat low voltage as on.'),
  bias: z.enum(['as-is', 'disabled', 'pull-up', 'pull-down']).default('as-is').describe('Internal pull resistor.'),
};

/** A bare number is shorthand for a line with default wiring. */
const orNumber = (value: unknown): unknown => (typeof value === 'number' ? { line: value } : value);

export const gpioLineSchema = z.preprocess(orNumber, z.strictObject(line));
export type GpioLine = z.output<typeof gpioLineSchema>;

export const gpioInputLineSchema = z.preprocess(
  orNumber,
  z.strictObject({
    ...line,
    debounceMs: z.int().min(0).max(10_000).default(20).describe('Time a level must be stable to count.'),
  }),
);
export type GpioInputLine = z.output<typeof gpioInputLineSchema>;
