export { APP_BYTES_MAX, type AppFile, packApp, unpackApp } from './archive.ts';
export { loadDefinition } from './load.ts';
export { STRIPPED_MARK, typeStripper } from './strip-types.ts';
