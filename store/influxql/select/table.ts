import type { Kind } from '../operators.ts';
import type { ResultValue } from '../result.ts';
import type { Tags } from './tags.ts';

/** A row of a SELECT, with the series that it belongs to. */
export interface Row {
  name: string;
  tags: Tags;
  timeNs: bigint;
  /** One per column; time is none of them. */
  values: ResultValue[];
}

export interface Table {
  columns: { name: string; kind: Kind }[];
  rows: Row[];
}
