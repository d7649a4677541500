/*
 * Tunes V8 for the thousands of Lattice processes that the tests start, most of which live for seconds. Test workers load this
 * file, and so does each process that it tunes, which passes the options on to the parts of a mesh. A process that is started
 * through bin/lattice.js keeps the product's own options. This is CommonJS because stripping types would cost more than it saves.
 */
const { ChildProcess } = require('node:child_process');

const ENTRY = /\/(dist\/lattice\.js|lattice\.ts)$/;
/** Set by startup-snapshot.ts. */
const options = JSON.parse(process.env.LATTICE_TEST_NODE_ARGS ?? '[]');

const { spawn } = ChildProcess.prototype;
ChildProcess.prototype.spawn = function (child) {
  const script = child.args.findIndex((word, index) => index > 0 && !word.startsWith('-'));
  if (child.file === process.execPath && ENTRY.test(child.args[script]))
    child.args = [child.args.slice(0, script), options, child.args.slice(script)].flat();
  return spawn.call(this, child);
};

// Lattice changes V8's heap flags at run time to save memory, after which V8 would reject all cached code.
const v8 = require('node:v8');
const { setFlagsFromString } = v8;
v8.setFlagsFromString = (flags) => /semi-space|heap-growing/.test(flags) || setFlagsFromString(flags);
if (!process.execArgv.includes(`--require=${__filename}`)) require('node:module').syncBuiltinESMExports();
