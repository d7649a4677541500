export { type IngestContext, type IngestLimits, type IngestResult, ingest } from './ingest.ts';
export { SeriesAdmission, type SeriesLimits } from './series-admission.ts';
