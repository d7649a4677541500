export { loadConfig, parseConfig, parseYaml } from './load.ts';
