import { hostname } from 'node:os';
import { io } from '../../core/base/command/io.ts';
import { escapeControls } from '../../core/base/command/terminal.ts';
import { LatticeError } from '../../core/base/errors/index.ts';
import { systemClock as clock } from '../../core/base/time/index.ts';
import { AppProcess } from './app-process.ts';
import { localEntry } from './entry.ts';

/**
 * Runs a program as the shim would, but without a site, until a signal or with `once` its first reading. Prints the readings as JSON
 * lines, and the program's output on stderr. Throws CONFIG_UNREADABLE or DEVICE_CODE_FAILED.
 */
export async function tryApp(file: string, { once }: { once?: boolean | undefined }): Promise<number> {
  const { stdout, stderr } = io();
  const done = Promise.withResolvers<undefined>();
  let isDone = false;
  const end = (): void => done.resolve(undefined);
  for (const signal of ['SIGINT', 'SIGTERM'] as const) io().on(signal, end);
  const print = (line: string): unknown => stderr.write(`${escapeControls(line)}\n`);
  const child = new AppProcess({
    ...localEntry(file),
    device: hostname(),
    settings: {},
    secrets: {},
    clock,
    nowMs: () => undefined,
    onReading(values) {
      if (!isDone) stdout.write(`${escapeControls(JSON.stringify(values))}\n`);
      isDone = once === true;
      if (isDone) end();
    },
    onLine: print,
    onSkipped: print,
  });
  void child.started.then((description) => description && child.ask('run')).catch(() => {});
  const how = await Promise.race([child.failed, done.promise]);
  await child.stop();
  if (how !== undefined) throw new LatticeError('DEVICE_CODE_FAILED', `The program ${how}.`);
  return 0;
}
