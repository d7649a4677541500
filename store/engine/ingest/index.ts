export { type IngestContext, type IngestLimits, type IngestResult, ingest } from './ingest.ts';
export type { BodyRows, RowLayout, RowShape } from './row-lines.ts';
export { SeriesAdmission, type SeriesLimits } from './series-admission.ts';
