export type FieldType = 'float' | 'integer' | 'string' | 'boolean';

/** Whole numbers beyond 2^53 are bigint, the others number. */
export type FieldValue = number | bigint | string | boolean;
