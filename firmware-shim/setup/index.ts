export { startWithSetup } from './runner.ts';
export { withSavedInputs } from './state.ts';
