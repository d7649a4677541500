export type { DeclarationStore } from './declarations.ts';
export { createInputs, PAYLOAD_RULES } from './inputs.ts';
export { sharedStore } from './shared-store.ts';
