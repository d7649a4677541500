export { type LineSink, newLine, type ParsedLine, parseLineAt, parseLines } from './parse.ts';
export { canonicalKey, compareBytes, formatSeriesKey, parseSeriesKey, type SeriesKey } from './series-key.ts';
export type { FieldType, FieldValue } from './types.ts';
export { INVALID_UTF8 } from './utf8.ts';
