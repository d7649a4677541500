#!/usr/bin/env node
import './launcher/check-platform.js';
import module from 'node:module';
import { homedir } from 'node:os';
import { join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { entryOf } from './launcher/entry.js';
import { dieWithParent, dropDuplicateSignals } from './launcher/signals.js';

/* The `lattice` executable. It and its static imports are plain JavaScript, which an old Node.js must parse to reach the first import's check. */
if (process.argv.length === 3 && process.argv[2] === '--version') {
  // Not worth loading the program.
  console.log(module.createRequire(import.meta.url)('../package.json').version);
} else {
  if (process.argv[2] === 'serve' || process.argv[2] === 'restore')
    (await import('./launcher/small-memory.js')).execWithSmallMemory();
  dieWithParent();
  dropDuplicateSignals();
  module.enableCompileCache(resolve(process.env['XDG_CACHE_HOME'] || join(homedir(), '.cache'), 'lattice/compiled'));
  await import(pathToFileURL(entryOf(join(import.meta.dirname, '..'))).href);
}
