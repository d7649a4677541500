export { checkPanels, queriesOf } from './check.ts';
export { DASHBOARDS } from './dashboards.ts';
export { generatedFiles } from './files.ts';
