/** JSON text of `levels` arrays within each other. */
export const nestedArrays = (levels: number): string => `${'['.repeat(levels)}1${']'.repeat(levels)}`;

/** JSON text of `levels` objects within each other. */
export const nestedObjects = (levels: number): string => `${'{"a":'.repeat(levels)}1${'}'.repeat(levels)}`;
