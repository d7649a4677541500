export { Changer } from './changer.ts';
export { restore } from './restore.ts';
