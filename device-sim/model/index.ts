export { loadDefinition } from './load.ts';
export { type ImitatedMessage, type Model, type ModelDevice, type ModelHost, modelOf, startModel } from './model.ts';
