#!/usr/bin/env node
import './launcher/refuse-windows.js';
import module from 'node:module';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { cacheDirectory } from './launcher/cache.js';
import { entryOf } from './launcher/entry.js';
import { ensureNode, hasNode } from './launcher/relaunch.js';

/* The `lattice` executable. Everything under bin/ is plain JavaScript that Node.js 20 can run. */
if (process.argv.length === 3 && process.argv[2] === '--version' && hasNode()) {
  // Not worth starting a second Node.js.
  console.log(module.createRequire(import.meta.url)('../package.json').version);
} else {
  if (process.argv[2] === 'serve' || process.argv[2] === 'restore')
    (await import('./launcher/small-memory.js')).execWithSmallMemory();
  await ensureNode();
  module.enableCompileCache(join(cacheDirectory(), 'compiled'));
  await import(pathToFileURL(entryOf(join(import.meta.dirname, '..'))).href);
}
