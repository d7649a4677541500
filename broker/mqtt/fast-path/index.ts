export { FastPath } from './fast-path.ts';
