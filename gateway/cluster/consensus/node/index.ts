export { GroupNode } from './group-node.ts';
export type { GroupNodeOptions } from './types.ts';
