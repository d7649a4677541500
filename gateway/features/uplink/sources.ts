import { historySources } from './history/source.ts';
import { readingsSources } from './readings/source.ts';
import { recordsSource } from './records/source.ts';
import type { SourceFactory } from './source.ts';
import { StateSource } from './state/source.ts';

/** The sources start in this order. Each request asks them in the order of their kinds. */
export const SOURCES: readonly SourceFactory[] = [
  (site, context) => new StateSource(site, context),
  readingsSources,
  historySources,
  recordsSource,
];
