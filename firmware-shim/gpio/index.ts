export { HeldLines } from './held-lines.ts';
export { GpioInputs } from './inputs.ts';
export { gpioInputLineSchema, gpioLineSchema } from './line.ts';
export { GpioOutputs, type Output } from './outputs.ts';
