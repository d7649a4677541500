import type { RowField } from '../../core/store-client/index.ts';

/** A list of fields that many series share. */
export interface RowLayout {
  readonly fields: readonly RowField[];
  /** Set by the engine: the id of the last measurement that had all fields with these types, and their places in it. */
  measurement: number;
  places: readonly number[];
}

export interface RowShape {
  key: string;
  readonly layout: RowLayout;
  /** Set by the engine: where the key was last found in a policy's index. */
  keyAt: number;
}

/** What the lines of a body say, for a sender that made them from rows. See `RowWrite`. */
export interface BodyRows {
  /** By line; undefined for one that is left to the parser. */
  readonly shapes: readonly (RowShape | undefined)[];
  /** By line: where it starts in the body, and its row in `numbers`. `starts` ends with the body's length. */
  readonly starts: readonly number[];
  readonly rowAt: readonly number[];
  readonly numbers: Float64Array;
  readonly strings: readonly string[];
}
