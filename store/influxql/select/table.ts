import type { Kind } from '../operators.ts';
import type { ResultValue } from '../result.ts';
import type { Tags } from './tags.ts';

export interface Row {
  name: string;
  tags: Tags;
  timeNs: bigint;
  /** One per column, excluding time. */
  values: ResultValue[];
}

export interface Table {
  columns: { name: string; kind: Kind }[];
  batches: AsyncIterable<Row[]>;
}
