export type FieldType = 'float' | 'integer' | 'string' | 'boolean';

/** Integers beyond 2^53 are bigint. */
export type FieldValue = number | bigint | string | boolean;
