export { openCopyFolder } from './copy-folder.ts';
export { Replication } from './replication.ts';
export type { Copy, HeldCopies } from './types.ts';
