export { type CopyFolderOptions, openCopyFolder } from './copy-folder.ts';
export type { PeerWatch } from './peer-watch.ts';
export { Replication } from './replication.ts';
export { beginRun } from './run-file.ts';
export type { Copy, HeldCopies } from './types.ts';
