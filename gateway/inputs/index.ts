export type { DeclarationStore } from './declarations.ts';
export { createInputs } from './inputs.ts';
export { sharedStore } from './shared-store.ts';
