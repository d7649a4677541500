import type { RowField } from '../../core/clients/store-client/index.ts';

export interface RowLayout {
  readonly fields: readonly RowField[];
  /** Cached by the engine: the last measurement with all these fields and types, and their field ids in it. */
  measurement: number;
  places: readonly number[];
}

export interface RowShape {
  key: string;
  readonly layout: RowLayout;
  /** Cached by the engine: where this series key was last found in a retention policy's KeyIndex. */
  keyAt: number;
}

/** A body's lines in pre-parsed form. See `RowWrite`. */
export interface BodyRows {
  /** Per line; undefined if the line needs the parser. */
  readonly shapes: readonly (RowShape | undefined)[];
  /** Per line: its offset in the body, and its row's offset in `numbers`. `starts` ends with the body's length. */
  readonly starts: readonly number[];
  readonly rowAt: readonly number[];
  readonly numbers: Float64Array;
  readonly strings: readonly string[];
}
