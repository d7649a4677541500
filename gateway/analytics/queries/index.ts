export { type Answer, answerQuery, type Fleet, type Row } from './answer.ts';
export { parseQuery } from './parser.ts';
export { GROUPS, type Query } from './query.ts';
