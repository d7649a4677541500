export { type IngestContext, type IngestLimits, type IngestResult, ingest } from './ingest.ts';
export { displacedName } from './reading-types.ts';
export { SeriesAdmission, type SeriesLimits } from './series-admission.ts';
