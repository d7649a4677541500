export { eventually } from '../../cli/commands/chaos/eventually.ts';
