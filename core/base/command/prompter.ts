import { createInterface, type Interface } from 'node:readline';
import { Writable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { decodeText, withoutFinalBlankLines } from '../bytes/index.ts';
import { LatticeError, messageOf } from '../errors/index.ts';
import { io } from './io.ts';
import { writeRaw } from './terminal.ts';

export interface Prompter {
  /** Throws USAGE if the input ends without an answer. */
  ask(question: string): Promise<string>;
  /** Like `ask`, without echo. */
  secret(question: string, options?: { verbatim: boolean }): Promise<string>;
  close(): void;
}

/** Prompts on stderr, to keep stdout for results. Answers may be piped in. */
export class TerminalPrompter implements Prompter {
  #lines: Interface | undefined;
  #answers: AsyncIterator<string> | undefined;
  #isMuted = false;

  async ask(question: string): Promise<string> {
    return (await this.#readLine(question)).trim();
  }

  async #readLine(question: string): Promise<string> {
    io().stderr.write(question);
    this.#answers ??= this.#open();
    const { value, done } = await this.#answers.next();
    if (done) throw new LatticeError('USAGE', 'Input ended at a prompt.');
    return value as string;
  }

  async secret(question: string, { verbatim } = { verbatim: false }): Promise<string> {
    this.#isMuted = true;
    try {
      return await (verbatim ? this.#readLine(question) : this.ask(question));
    } finally {
      this.#isMuted = false;
      io().stderr.write('\n');
    }
  }

  close(): void {
    this.#lines?.close();
  }

  #open(): AsyncIterator<string> {
    const echo = new Writable({
      write: (chunk, _encoding, done) => {
        if (!this.#isMuted) writeRaw(io().stderr, chunk);
        done();
      },
    });
    this.#lines = createInterface({ input: io().stdin, output: echo, terminal: io().stdin.isTTY });
    return this.#lines[Symbol.asyncIterator]();
  }
}

/** Prompts on a terminal, and otherwise reads standard input. */
export async function readPassword(name = 'Password'): Promise<string> {
  if (!io().stdin.isTTY) {
    return buffer(io().stdin)
      .then(decodeText)
      .then(withoutFinalBlankLines, (cause: unknown) => {
        throw new LatticeError('USAGE', `Standard input: ${messageOf(cause)}.`, { cause });
      });
  }
  const prompter = new TerminalPrompter();
  return prompter.secret(`${name}: `).finally(() => prompter.close());
}
