export { type Accumulator, accumulatorsFor, type Origin, type Outcome, takesKind } from './accumulators.ts';
export { isTransform, type Step, type Transformer, transformerFor } from './transforms.ts';
