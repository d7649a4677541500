export { consoleConfigSchema, runConsole, startConsole } from './console/index.ts';
