export { scoreFiles } from './score-files.ts';
export { type Truth, truthOfClocks, truthOfFault } from './truth.ts';
