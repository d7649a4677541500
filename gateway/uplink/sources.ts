import { readingsSources } from './readings/source.ts';
import type { SourceFactory } from './source.ts';

/** The sources start in this order. Each request asks them in the order of their kinds. */
export const SOURCES: readonly SourceFactory[] = [readingsSources, ];
