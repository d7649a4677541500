import { closeSync, constants, openSync, readFileSync, rmSync, writeSync } from 'node:fs';
import { LatticeError } from '../../../core/base/errors/index.ts';

/** A message is rejected after this many crashes. A single crash may be a SIGKILL that had nothing to do with it. */
const CRASHES_MAX = 2;
const BLANK = ' '.repeat(64);

/**
 * Detects a message whose decoding crashes the process, as by exhausting the heap. The message's id is appended to a file before decoding
 * and erased afterwards, so each id left in the file stands for a crash. Ids from earlier boots of the machine are ignored, since a power
 * cut can leave one too. The file is never synced, and decoding continues without it if the disk fails.
 */
export class CrashGuard {
  readonly #path: string;
  readonly #prefix: string;
  #fd: number | undefined;
  #crashes = '';

  constructor(path: string, boot: string) {
    this.#prefix = `\n${boot} `;
    this.#path = path;
  }

  /** Call before decoding a message. Throws READING_SCHEMA if it has crashed the process repeatedly. */
  enter(id: string): void {
    this.#write(`${this.#prefix}${id};`);
    if (this.#crashes.split(`${this.#prefix}${id};`).length > CRASHES_MAX)
      throw new LatticeError('READING_SCHEMA', `Decoding this message crashed the gateway ${CRASHES_MAX} times.`);
  }

  leave(): void {
    this.#write(BLANK);
  }

  /** Closes the crash file, and deletes it unless it records a crash since the machine booted. Call it after each batch of messages. */
  close(): void {
    if (this.#fd === undefined) return;
    try {
      closeSync(this.#fd);
      if (!this.#crashes.includes(this.#prefix)) rmSync(this.#path);
    } catch {}
    this.#fd = undefined;
  }

  #write(line: string): void {
    try {
      if (this.#fd === undefined) {
        this.#fd = openSync(this.#path, constants.O_RDWR | constants.O_CREAT, 0o600);
        this.#crashes = readFileSync(this.#fd, 'latin1').trimEnd();
      }
      writeSync(this.#fd, line, this.#crashes.length);
    } catch {}
  }
}
