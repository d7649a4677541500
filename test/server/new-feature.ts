/* Tries each kind of effect, in the main thread and then in a worker, and prints the outcomes. */
import { execFile, execFileSync } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { constants, createWriteStream, openSync, writeFileSync } from 'node:fs';
import { readFile, rename, rm, writeFile } from 'node:fs/promises';
import { get } from 'node:http';
import { connect } from 'node:net';
import { promisify } from 'node:util';
import { isMainThread, Worker } from 'node:worker_threads';
import { confineTrial } from '../../server/trial.ts';

const [dataDir = '', url = ''] = process.argv.slice(2);
const outside = `${dataDir}-beside`;
const udp = createSocket('udp4').bind(0, '127.0.0.1').unref();
await once(udp, 'listening');
if (isMainThread) await confineTrial(dataDir);

const effects: Record<string, () => unknown> = {
  writeInside: () => writeFile(`${dataDir}/file`, ''),
  readOutside: () => readFile(outside),
  fetch: () => fetch(url),
  http: async () => (await once(get(url), 'response'))[0].resume(),
  tcp: () => once(connect(Number(new URL(url).port), '127.0.0.1').end(), 'connect'),
  udp: () =>
    new Promise((done, fail) =>
      udp.send('', udp.address().port, '127.0.0.1', (error) => (error ? fail(error) : done(0))),
    ),
  program: () => promisify(execFile)('true'),
  programSync: () => execFileSync('true'),
  device: () => openSync(outside, constants.O_RDWR),
  remove: () => rm(outside),
  stream: () => once(createWriteStream(outside).end(), 'close'),
  write: () => writeFileSync(outside, 'changed'),
  move: () => rename(`${dataDir}/file`, `${dataDir}/../moved`),
};
const outcomes: Record<string, string> = {};
for (const [name, effect] of Object.entries(effects))
  outcomes[name] = await (async () => effect())().then(
    () => 'done',
    (error) => (error.cause ?? error).code,
  );
process.stdout.write(`${JSON.stringify(outcomes)}\n`);
if (isMainThread) new Worker(import.meta.filename, { argv: [dataDir, url] });
