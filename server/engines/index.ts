export { adoptEngines, withEngineOptions } from './settle.ts';
