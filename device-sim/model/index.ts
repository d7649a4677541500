export { loadDefinition } from '../../core/device/apps/index.ts';
export { declaredBy, type ImitatedMessage, type ModelDevice, type ModelHost, modelOf, startModel } from './model.ts';
