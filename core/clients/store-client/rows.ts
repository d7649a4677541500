/** Declares a series and its rows' fields. Valid until the id is redeclared. */
export interface RowDeclaration {
  id: number;
  /** The series key in line protocol, in ASCII. */
  key: string;
  /** JSON of `RowField[]`, so that equal lists are easy to share. */
  fields: string;
}

export type RowField = [name: string, type: 'float' | 'integer' | 'string'];

/** A row starts with the id of its declaration, its timestamp in whole ms (above 0) and the ns beyond that. */
export const ROW_HEAD = 3;

/** A write to the store of this process: `POST /write` with numbers in place of line protocol. */
export interface RowWrite {
  authorization: string | undefined;
  /** The query parameters of `/write`. */
  parameters: Record<string, string>;
  declarations: RowDeclaration[];
  /** The rows in sequence: ROW_HEAD numbers, then a finite value for each field. A string field holds an index into `strings`. */
  numbers: Float64Array<ArrayBuffer>;
  strings: string[];
}
