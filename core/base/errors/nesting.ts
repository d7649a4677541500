import type { ErrorCode } from './codes.ts';
import { LatticeError } from './lattice-error.ts';

/**
 * The nesting limit for untrusted JSON and YAML. Schemas and `JSON.stringify` recurse, and overflow the stack at a few thousand
 * levels.
 */
export const NESTING_MAX = 64;

/** Whether objects and arrays nest more than `levelsMax` deep. It looks no deeper, so it is safe on any value, even a cyclic one. */
export function isNestedDeeper(value: unknown, levelsMax = NESTING_MAX): boolean {
  if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value)) return false;
  return levelsMax === 0 || Object.values(value).some((child) => isNestedDeeper(child, levelsMax - 1));
}

/** Throws `code` when the value is nested too deeply. `subject` starts the message. */
export function assertNesting(value: unknown, code: ErrorCode, subject: string, levelsMax = NESTING_MAX): void {
  if (isNestedDeeper(value, levelsMax)) {
    throw new LatticeError(code, `${subject} is nested more than ${levelsMax} levels deep.`);
  }
}
