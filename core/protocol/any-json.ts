import { z } from 'zod';

/**
 * A JSON value that Lattice passes on without reading it, such as a method's result. Unlike `z.json()`, it neither walks nor copies the
 * value, so use it only on parsed JSON.
 */
export const anyJson = z.unknown().meta({ id: 'Json' });
