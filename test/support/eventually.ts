export { eventually } from '../../cli/clients/eventually.ts';
