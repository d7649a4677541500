import './launcher/refuse-windows.js';
import { existsSync } from 'node:fs';
import module from 'node:module';
import { basename, join, resolve } from 'node:path';
import { ensureNode } from './launcher/relaunch.js';

/* For npm scripts: `node bin/run.js PROGRAM [ARGUMENTS]` runs a file, or a tool in node_modules/.bin, on Node.js 26. */
await ensureNode({ addToPath: true });
const name = process.argv[2] ?? '';
const program = name === basename(name) ? join(import.meta.dirname, '../node_modules/.bin', name) : resolve(name);
if (name === '' || !existsSync(program)) {
  process.stderr.write(`Cannot find the program "${name}". Run \`npm ci\` first.\n`);
  process.exit(127);
}
process.argv.splice(1, 2, program);
module.runMain();
