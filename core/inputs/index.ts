export { type InputRule, type InputsConfig, inputsSchema } from './config.ts';
export { DEVICE_SCOPE, type DeclarationStore, HISTORY_PREFIX } from './declarations.ts';
export { CONVENTIONS, type Convention, DECODERS, descriptorOf } from './decoders/index.ts';
export type { Login } from './descriptor.ts';
export { discoveryFilters, isAnnounceable } from './discovery.ts';
export { type DecodeFault, type ExplainedDevice, type Explanation, explainMessage, inputNameOf } from './explain.ts';
export { createInputs, PAYLOAD_RULES } from './inputs.ts';
export { createInputRouter, type InputRoute, type InputRouter } from './router.ts';
