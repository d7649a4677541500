import { RaftError } from '../../../../../../../gateway/cluster/consensus/raft/index.ts';

/** Collects a directive's output. `isQuiet` is log level none, which prints only errors. */
export class Output {
  isQuiet = false;
  #text = '';

  write(text: string): void {
    if (!this.isQuiet) this.#text += text;
  }

  writeLine(line: string): void {
    this.write(`${line}\n`);
  }

  /** Runs `print`, indents its output by two spaces, and ends it with a newline. */
  indented(print: () => void): void {
    const before = this.#text;
    this.#text = '';
    try {
      print();
    } finally {
      const lines = this.#text.replace(/\n$/, '').split('\n');
      this.#text = this.#text === '' ? before : `${before}${lines.map((line) => `  ${line}\n`).join('')}`;
    }
  }

  /** Returns and clears the output. */
  take(): string {
    const text = this.#text;
    this.#text = '';
    return text;
  }
}

/** Strips log lines, whose wording is not part of the conformance check. */
export function withoutLog(text: string): string {
  const lines = text.trimEnd().split('\n');
  const kept = lines.filter((line) => !/^ *(DEBUG|INFO|WARN|ERROR|FATAL) /.test(line));
  // A directive with no other output prints "ok".
  return kept.join('\n') || 'ok';
}

/** Returns etcd's wording of an error. Rethrows errors that the test data does not cover. */
export function wordsOf(error: unknown): string {
  if (error instanceof RaftError && error.fault === 'proposalDropped') return 'raft proposal dropped';
  if (error instanceof RaftError && error.fault === 'stepPeerNotFound') {
    return 'raft: cannot step as peer not found';
  }
  throw error;
}
