/*
 * Preloaded into a process, this kills it just after its Nth change to the disk, counted over all threads. N is KILL_AT_WRITE. Without
 * that, it prints each change's number. A log's append counts as a change, as does a file's creation, replacement or removal.
 */
const fs = require('node:fs');
const { getEnvironmentData, isMainThread, setEnvironmentData } = require('node:worker_threads');

if (isMainThread) setEnvironmentData('writes', new Int32Array(new SharedArrayBuffer(4)));
const writes = getEnvironmentData('writes');

function count(result) {
  const number = Atomics.add(writes, 0, 1) + 1;
  if (!process.env.KILL_AT_WRITE) fs.writeSync(2, `write ${number}\n`);
  else if (number >= Number(process.env.KILL_AT_WRITE)) process.kill(process.pid, 'SIGKILL');
  return result;
}

function countCalls(owner, ...names) {
  for (const name of names) {
    const call = owner[name];
    owner[name] = (...args) => {
      const result = call.apply(owner, args);
      return result instanceof Promise ? result.then(count) : count(result);
    };
  }
  return owner;
}

countCalls(fs, 'renameSync', 'fsyncSync', 'fdatasyncSync');
countCalls(fs.promises, 'rename', 'unlink');
const { open } = fs.promises;
fs.promises.open = async (...args) => countCalls(await open(...args), 'write', 'writev', 'writeFile', 'truncate');
require('node:module').syncBuiltinESMExports();
