export { queryStore } from '../../core/local-mesh/store-query.ts';
