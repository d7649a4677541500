export { collectDroppedTables } from './collect.ts';
export { type HeadRows, headRun } from './rows.ts';
export { type HeadMemory, HeadTable } from './table.ts';
