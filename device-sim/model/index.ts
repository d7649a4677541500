export { loadDefinition } from './load.ts';
export { type Model, type ModelDevice, type ModelHost, modelOf, startModel } from './model.ts';
