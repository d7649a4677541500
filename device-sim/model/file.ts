import { basename } from 'node:path';

const EXTENSION = /\.[cm]?[jt]s$/i;

export const isModelFile = (path: string): boolean => EXTENSION.test(path);

/** The default prefix of a model's devices: its file's name. */
export function prefixOf(path: string): string {
  const name = basename(path)
    .replace(EXTENSION, '')
    .replace(/[^\w.-]+/g, '-')
    .replace(/^[\W_]+|-$/g, '');
  return name.slice(0, 50) || 'model';
}
