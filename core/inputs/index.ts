export { type InputRule, type InputsConfig, inputsSchema } from './config.ts';
export { CONVENTIONS, type Convention } from './conventions.ts';
export { type DecodeFault, type ExplainedDevice, type Explanation, explainMessage, inputNameOf } from './explain.ts';
export { fillTemplate, placeholdersOf } from './pattern.ts';
export { type Captures, createInputRouter, type InputRoute, type InputRouter } from './router.ts';
