import { readFileSync } from 'node:fs';

/** A file that the build generated ahead of time; undefined when running from source, where the caller generates it. */
export function prebuilt(name: 'shim.mjs' | 'console-assets.json' | 'console.js' | 'motes.csv'): string | undefined {
  if (import.meta.filename.endsWith('.ts')) return undefined;
  return readFileSync(new URL(`../dist/${name}`, import.meta.url), 'utf8');
}
