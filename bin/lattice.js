#!/usr/bin/env node
import module from 'node:module';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { cacheDirectory } from './launcher/cache.js';
import { entryOf } from './launcher/entry.js';
import { ensureNode } from './launcher/relaunch.js';

/* The `lattice` executable. Everything under bin/ is plain JavaScript that Node.js 20 can run. */
await ensureNode();
module.enableCompileCache(join(cacheDirectory(), 'compiled'));
await import(pathToFileURL(entryOf(join(import.meta.dirname, '..'))).href);
