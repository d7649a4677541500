import { EventEmitter } from 'node:events';
import { Readable, Writable } from 'node:stream';
import { StringDecoder } from 'node:string_decoder';
import type { CommandIo } from '../../../core/base/command/io.ts';
import { ENTRY } from '../entry.ts';

export interface CommandResult {
  code: number | null;
  stdout: string;
  stderr: string;
}

/** Fake process ids start above Linux's highest, so that a signal to one reaches no real process. */
let lastPid = 2 ** 22;

/** A `lattice` command that runs in the test's process. It emits `stdout` and `stderr` with the text that it prints. */
export class TestCommand extends EventEmitter implements CommandIo {
  readonly pid = ++lastPid;
  readonly printed = { stdout: '', stderr: '' };
  readonly stdin: Readable;
  readonly stdout = this.#capture('stdout');
  readonly stderr = this.#capture('stderr');
  readonly ended: Promise<CommandResult>;
  hasEnded = false;

  constructor(args: readonly string[], input: string | Uint8Array = '') {
    super();
    this.stdin = Readable.from([Buffer.from(input)], { objectMode: false });
    this.ended = import('../../../cli/run.ts').then(async ({ runCli }) => {
      const code = await runCli([process.execPath, ENTRY, ...args], this);
      this.hasEnded = true;
      return { code, ...this.printed };
    });
  }

  /** Resolves with the standard output once it matches. Rejects if the command ends first. */
  prints(pattern: RegExp): Promise<string> {
    return new Promise((resolve, reject) => {
      const check = (): unknown =>
        pattern.test(this.printed.stdout) ? resolve(this.printed.stdout) : this.once('stdout', check);
      check();
      this.ended.then(({ code, stderr }) => reject(new Error(`lattice ended with code ${code}: ${stderr}`)), reject);
    });
  }

  /** Sends Ctrl-C. Only the first call has an effect, since a second Ctrl-C would end the test's process. */
  interrupt(): Promise<CommandResult> {
    if (!this.hasEnded) this.emit('SIGINT');
    this.removeAllListeners('SIGINT');
    return this.ended;
  }

  #capture(name: 'stdout' | 'stderr'): Writable {
    const decoder = new StringDecoder();
    return new Writable({
      write: (chunk, _encoding, done) => {
        const text = decoder.write(chunk);
        this.printed[name] += text;
        this.emit(name, text);
        done();
      },
    });
  }
}
